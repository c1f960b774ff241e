# run as root
# With a process killed or a host rebooted in each phase of "patroni_ctl upgrade", the cluster ends on one version by
# itself, with every acknowledged commit.  CASES='seed,start:primary:host ...' selects cases.  An upgrade that survives
# a fault gets the next one too.  Without PATRONI_TEST_LONG=1 there is one on each side of the commit point.

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Test::More;

my ($from, $to) = MajorUpgrade::versions();
my $all = 'check,pause,stop,pg_upgrade,seed,adopt,start,resume,analyze';
my @cases = $ENV{CASES} ? split(' ', $ENV{CASES})
  : !$ENV{PATRONI_TEST_LONG} ? 'seed,start:primary:host'
  : qw(each:primary:host each:standby:host each:primary:supervisor each:primary:agent each:all:host each:standby:supervisor
	each:standby:agent each:primary:server each:standby:server each:all:dcs each:primary:store each:primary:worker
	stop:primary:stall pg_upgrade:primary:cancel pg_upgrade:primary:lost start:standby:lost adopt:primary:back);
my ($up, $cluster, $writer, $n_clusters);

# PART=2of8 runs every eighth case, beginning with the second.
if (my ($part, $n_parts) = ($ENV{PART} // '') =~ /^(\d+)of(\d+)$/) { @cases = @cases[ grep { $_ % $n_parts == $part - 1 } keys @cases ]; }

# In some phases a server is started only later, by pg_upgrade or on the new version.
sub await_server
{
	my ($node) = @_;

	return $cluster->wait_for('a server runs', sub { $up->find_directories; (() = $node->pids('server')) > 1 }, every_ms => 5);
}

# Returns false if the upgrade has ended first: a killed agent is restarted after a second, and the last phase can be shorter.
sub kill_agent
{
	my ($node, $observer, $offset) = @_;
	my $pid;

	$up->find_directories;
	$cluster->wait_for('the agent runs, or the upgrade has ended',
		sub { (($pid) = $up->agent_pids($node)) || $observer->log_text($offset) =~ /major upgrade (?:done|failed)/ }, every_ms => 5);
	return $pid && kill 'KILL', $pid;
}

sub inject
{
	my ($fault, @nodes) = @_;

	$up->find_directories;
	return $up->ctl(qw(upgrade --cancel)) if $fault eq 'cancel';
	return kill 'KILL', $nodes[0]->pids($fault) if $fault eq 'server' || $fault eq 'worker';
	return kill 'KILL', grep { (readlink("/proc/$_/exe") // '') =~ /patroni_store$/ } $nodes[0]->pids('all') if $fault eq 'store';
	return kill 'STOP', grep { PatroniCluster::slurp("/proc/$_/cmdline") =~ /checkpointer/ } $nodes[0]->pids('server') if $fault eq 'stall';
	return kill 'KILL', SetupCluster::etcd_pids(map { $_->pids('supervisor') } @nodes) if $fault eq 'dcs';
	for my $node (@nodes)
	{
		if ($fault eq 'supervisor') { $node->kill9_part('supervisor'); next; }
		$node->kill9;
		$up->find_directories;
		$node->remove_traces;
	}
	if ($fault eq 'back')
	{
		my ($standby) = $cluster->standbys_of(@nodes);

		$cluster->wait_for('its key has expired', sub { $cluster->key('config') && !$cluster->key("members/$nodes[0]{name}") }, every_ms => 500);
		like($up->ctl(qw(forget demo), $nodes[0]{name}), qr/^0 /, 'the primary is forgotten');
		like($up->ctl(qw(upgrade back --force --keep), $standby->{name}), qr/^0 /, 'a standby takes over on the old version');
	}
	if ($fault eq 'lost')
	{
		$up->wait_for_end;
		$cluster->wait_for_leader(not => $nodes[0]);    # the cluster accepts writes without that host
	}
	$_->start for @nodes;
	return;
}

while (my $case = shift @cases)
{
	my ($phases, $role, $fault) = split /:/, $case =~ s/^each/$all/r;
	my @phases = split /,/, $phases;
	my @hit;

	$up //= MajorUpgrade->new('f' . ++$n_clusters, has_wal_directory => 1);
	$cluster = $up->{cluster};
	$writer = $up->{proxies}->pgbouncer_writer('app', interval_ms => 100);
	my $leader = $cluster->leader;
	my @nodes = $role eq 'primary' ? $leader : $role eq 'all' ? ($leader, $cluster->standbys) : ($cluster->standbys)[0];
	my $observer = ($cluster->standbys)[1];
	my $offset = $observer->log_size;

	like($up->ctl(qw(upgrade --force --no-wait --to), $to, $fault =~ /lost|stall/ ? qw(--timeout 30) : ()), qr/^0 /, "$case: the upgrade begins");
	while (@phases && $up->wait_for_phase($observer, $phases[0], $offset))
	{
		last if $fault eq 'agent' && !kill_agent(@nodes, $observer, $offset);
		push @hit, shift @phases;
		await_server(@nodes) if $fault eq 'server' && $hit[-1] =~ /^(?:pg_upgrade|start)$/;
		inject($fault, @nodes) if $fault ne 'agent';
	}
	die $up->wait_for_end->{message} unless @hit;
	unshift @cases, join(',', @phases) . ":$role:$fault" if @phases;
	$case = "@hit, $role, $fault";

	my $record = $up->wait_for_end;
	my $version = $record->{began_ms}{adopt} ? $to : $from;

	PatroniCluster::measured("$case: PostgreSQL $version, $record->{state}: $record->{message}");
	$up->wait_until_healthy;
	is($up->running_versions, "$version $version $version", "$case: all members have one version");
	ok(!$cluster->key_json('config')->{pause}, 'the cluster is not paused');
	$writer->wait_for_more;
	$writer->stop;
	is($cluster->lost_writes, 0, 'no acknowledged commit is lost');
	$cluster->wait_until_replayed;
	is($_->sql('SELECT sum(id) FROM writes'), $cluster->leader->sql('SELECT sum(id) FROM writes'), "$_->{name} has them too") for $cluster->standbys;
	next if $version == $from && $fault ne 'back';
	$_->remove_traces for $cluster->nodes;
	$cluster->stop_beside("pgbouncer", "KILL");
	undef $up;
}

done_testing();
