# Two clusters, one the other's standby cluster, change their roles under a writing client: nothing is lost or copied,
# and never do both take writes.  RUNS=10 does it so often, there and back.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my %dcs = (LONG_LEASE, slots => { other_site => { type => 'physical', cluster_type => 'primary' } }, synchronous_mode => JSON::PP::true);

sub source
{
	my @nodes = $_[0]->nodes;

	return { host => join(',', map { $_->{host} } @nodes), port => join(',', map { $_->{port} } @nodes), primary_slot_name => 'other_site' };
}

sub config
{
	my ($node, $config) = @_;

	$config->{restapi}{authentication} = { username => 'operator', password => 'rest' };
	$config->{postgresql}{callbacks}{on_role_change} = "sh -c 'echo \$1 > $node->{directory}/role'";
}

my $first = PatroniCluster->new('first', commands => { timeout => 180 }, members => 2, dcs => \%dcs, config => \&config);
my $second = PatroniCluster->new('second', commands => { timeout => 180 }, members => 0, dcs => { %dcs, standby_cluster => source($first) }, config => \&config);
my ($three, $four) = map { $second->add_node("node$_") } 3, 4;
my @all = ($first->nodes, $second->nodes);

# The command takes one port, as hosts of their own have the same.
sub demote
{
	my ($cluster, $to, @more) = @_;
	my $out = ($cluster->nodes)[0]->succeeds('demote-cluster', '--host', $to->leader->{host}, '--port', $to->leader->{port}, '--primary-slot-name', 'other_site', @more, '--force');

	$cluster->edit_config({ standby_cluster => source($to) });
	return $out;
}

sub all_follow
{
	my ($cluster, $what) = @_;
	my $mark = $cluster->wait_for_leader->sql('INSERT INTO marks VALUES (gen_random_uuid()) RETURNING id');

	$_->wait_for_sql("SELECT true FROM marks WHERE id = '$mark'") for grep { $_->is_started } @all;
	$_->wait_until_published for $first, $second;    # all members follow
}

$first->start;
$first->create_writes_table;
$first->leader->sql('CREATE TABLE marks (id uuid)');
$second->start_etcd;
$_->start for $three, $four;
all_follow($first, 'a new standby cluster');
my $leader = $second->leader;
my ($other) = $second->standbys;
$second->is_soon(sub { join ' ', map { $leader->rest($_)->{status} } qw(/standby-leader /leader /primary /replica) }, '200 200 503 503',
	'health checks of the standby leader');
is($leader->sql('SELECT is_open FROM patroni.lease'), 'f', 'its fence is closed');
is($leader->sql('SELECT slot_name FROM pg_replication_slots'), $other->{name}, 'it has a slot for its own member alone');
like(($second->patroni_ctl('promote-cluster', '--force'))[2], qr/still takes writes/, 'it is not promoted beside a primary');

my $writer = $first->writer(nodes => \@all);
$second->patroni_ctl('switchover', '--force');
$second->wait_for('a switchover', sub { ($second->leader // 0) == $other });
$second->is_soon(sub { PatroniCluster::slurp("$other->{directory}/role") }, "standby_leader\n", 'scripts hear of a switchover');
$first->switch_to($first->wait_until_synchronous->[0]);
all_follow($first, 'a switchover in each');
$other->stop;
all_follow($first, 'a failover of the standby cluster');
$other->start;
all_follow($first, 'its return');

my %offset = map { $_ => $_->log_size } @all;
for my $pair (([ $first, $second ], [ $second, $first ]) x ($ENV{RUNS} || 1))
{
	my ($from, $to) = @$pair;

	# one way the standby cluster has lost its stream before the end
	if ($from == $first)
	{
		$to->edit_config({ standby_cluster => { %{ source($from) }, primary_slot_name => 'none_such' } });
		$from->leader->wait_for_sql("SELECT NOT active FROM pg_replication_slots WHERE slot_name = 'other_site'");
	}
	$writer->wait_for_more;
	if ($from == $first)
	{
		my ($status, undef, $err) = $from->patroni_ctl('demote-cluster', '--force', '--host', $to->leader->{host}, '--port', $to->leader->{port});

		like("$status $err", qr/^1 Error: The other site is not known to stream .*its WAL stays at/, 'no demotion while the other site does not stream');
		($status, undef, $err) = $from->patroni_ctl('demote-cluster', '--force', '--host', '127.0.0.1', '--port', PatroniCluster::free_port());
		like("$status $err", qr/^1 Error: .*does not accept connections.*--skip-stream-check/, 'nor while it cannot be reached');
		$writer->wait_for_more;
		like(demote($from, $to, '--skip-stream-check'), qr/WARNING: The other site is not known to have received all/, 'unless the check is skipped');
	}
	else
	{
		my $out = demote($from, $to);
		my $end = $from->leader->sql('SELECT pg_last_wal_replay_lsn()');

		like($out, qr/ends at \Q$end\E on timeline \d+\nThe other site has received all of it/, 'the demotion prints where the WAL ends');
	}
	is(join('', map { $_->sql('SELECT pg_is_in_recovery()') } @all), 'tttt', 'no primary is left before the other is promoted');
	unlike(($to->nodes)[0]->succeeds('promote-cluster', '--force'), qr/WARNING:/, 'a promotion with all WAL has no warning');
	$writer->wait_for_more;
	all_follow($to, "$to->{name} is promoted");
	is($to->lost_writes($writer), 0, 'no write is lost');
	$to->wait_until_synchronous;
}
unlike(join('', map { $_->log_text($offset{$_}) } @all), qr/running pg_rewind|base backup/, 'nothing was copied or rewound');
$writer->stop;

# as when the source was out of reach: both go on
$second->edit_config({ standby_cluster => undef });
$second->wait_for_leader->wait_for_log(qr/is still a primary: both clusters now accept writes/);
$first->leader->sql('CREATE TABLE only_here ()');
like($first->ctl(qw(demote-cluster --force --host), $second->leader->{host}, '--port', $second->leader->{port}), qr/^1 .*--accept-data-loss/s, 'a demotion beside a primary is refused');
like(demote($first, $second, '--accept-data-loss'), qr/WARNING: The other site already has a primary/, 'unless it accepts the loss');
all_follow($second, 'a cluster that went on by itself is demoted');
is($_->sql("SELECT to_regclass('only_here')"), '', "$_->{name} was rewound") for $first->nodes;
unlike(join('', map { $_->log_text } @all), qr/synchronous_standby_names again: it was overridden/, 'synchronous mode came to rest each time');

done_testing();
