# After a power loss of all hosts while some groups wait at the commit point, a Citus cluster ends on one version by itself,
# with every acknowledged transfer.  A rollback returns all groups to the same moment.

use strict;
use warnings;

use CitusUpgrade;
use PatroniCluster;
use Test::More;

my $up = CitusUpgrade->new('faults');
my ($citus, $ledger, $from, $to) = @{$up}{qw(citus ledger from to)};

sub power_off
{
	my (@nodes) = @_;

	for my $node (@nodes)
	{
		$up->find_directories;
		$node->kill9;
		$up->find_directories;
		$node->remove_traces;
	}
	return;
}

# Begin an upgrade, and keep group 1 from the commit point until the others are ready for it.  Returns the process that is stopped.
# Its standby has nothing to do in the phase "stop", and is needed in the next.
sub approach_commit
{
	my (@options) = @_;
	my ($standby) = $citus->group(1)->standbys;

	like($up->upgrade('--no-wait', $up->to_new, @options), qr/^0 /, 'the upgrade begins');
	$up->wait_for_record(1, 'has paused', sub { $_[0]{began_ms}{'citus-block'} });
	my ($agent) = grep { PatroniCluster::slurp("/proc/$_/cmdline") =~ /upgrade-agent/ } $standby->pids('all');

	kill 'STOP', $agent or die "no agent runs\n";
	$up->wait_for_record(2, 'is ready', sub { ($_[0]{ready} // '') eq 'adopt' });
	$up->wait_for_record(0, 'is ready', sub { 2 == grep { $_ eq 'seed' } values %{ $_[0]{reports} } });
	is(join(' ', map { $up->group_record($_)->{phase} } 0, 2), 'seed seed', 'no group commits before all are ready');
	return $agent;
}

approach_commit();
power_off($citus->nodes);
$_->start for $citus->nodes;
like($up->wait_for_end, qr/^failed: the version is unchanged/, 'before the commit point, all groups return');
$up->check('undone', $from, $citus->nodes);

$_->wait_until_streaming for $citus->groups;
my @primaries = map { $_->leader } $citus->groups;
my @kept = map { $_->standbys } $citus->groups;
my $agent = approach_commit('--keep', join ',', map { $_->{name} } @kept);
my $stopped = $ledger->mark;

power_off($citus->group(2)->nodes);
kill 'CONT', $agent;
$up->wait_for_record(0, 'has committed', sub { $_[0]{began_ms}{start} });
power_off(map { $citus->group($_)->nodes } 0, 1);
is($up->group_record(2)->{phase}, 'seed', 'one group has missed the commit');
$_->start for $citus->nodes;
like($up->wait_for_end, qr/^done: the cluster runs PostgreSQL $to/, 'after the commit point, all groups continue');
$up->check('upgraded', $to, @primaries);

$ledger->wait_for_transfers(5);
$ledger->stop;
like($up->upgrade('back'), qr/^0 .*runs PostgreSQL $from again/s, 'all groups are rolled back');
$ledger->undo($stopped, $stopped);
$ledger->start;
$up->check('rolled back', $from, $citus->nodes);
$ledger->stop;

done_testing();
