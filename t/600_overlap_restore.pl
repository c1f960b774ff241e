# patroni_ctl, SQL and REST refuse what would disturb a restore, and a restore leaves an operator's pause alone.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('overlap', members => 2, dcs => { ttl => 60, loop_wait => 1, retry_timeout => 20 });
my $scope = $cluster->{scope};
my ($one, $two) = $cluster->nodes;

# Without its supervisor, the standby keeps the restore in its checks.
sub begin_restore
{
	kill 'QUIT', $two->{supervisor_pid};
	$two->wait_for_exit;
	$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $one->{yaml}, qw(restore --latest --force) ]);
	$cluster->wait_for('the restore has begun', sub { ($cluster->operation->{state} // '') eq 'running' && $cluster->operation->{message} }, every_ms => 200);
	$cluster->stop_beside('restore', 'KILL');
	return;
}

sub pause_during_checks
{
	like($one->ctl('pause'), qr/^0 Success/, 'an operator can pause the cluster during the checks');
	$two->start;
	return $cluster->wait_for('the restore waits', sub { $cluster->operation->{message} =~ /an operator's pause/ }, every_ms => 200);
}

$one->sql('CREATE EXTENSION IF NOT EXISTS patroni_bgw; CREATE TABLE kept AS SELECT 42');
begin_restore();
$one->wait_for_sql(q{SELECT state = 'running' FROM patroni.rolling});
for my $words ([ qw(reinit --force), $scope, 'node2' ], [qw(node remove --force node2)], [qw(node add 127.0.0.9)], [qw(detach --force)],
	[ qw(restart --rolling --cancel), $scope ], [ qw(store move --force), $two->{yaml} ], [qw(rotate-password --force replication)],
	[qw(switchover --force)], [qw(stop-cluster --force)])
{
	like($two->ctl(@$words), qr/^1 .*A restore is in progress.*restore --cancel/s, "$words->[0] $words->[1] is refused");
}
for my $call ('cancel_rolling_restart()', "reinitialize('node2')", 'switchover()')
{
	like(($one->try_sql("SELECT patroni.$call"))[2], qr/55006.*A restore is in progress/s, "so is $call");
}
for my $call ([ DELETE => '/rolling_restart' ], [ POST => '/switchover', { leader => 'node1' } ])
{
	my $answer = $one->rest($call->[1], method => $call->[0], body => $call->[2], timeout => 60);

	like("$answer->{status} $answer->{content}", qr/^409 .*A restore is in progress/, "so is @$call[0, 1]");
}
ok(!$cluster->operation->{cancel}, 'none of them has canceled the restore');

pause_during_checks();
like($one->ctl(qw(restore --cancel)), qr/^0 /, 'the restore is canceled');
like($one->ctl('restore'), qr/^1 .*was canceled/s, '... and ends');
ok($cluster->key_json('config')->{pause}, '... without ending the pause');
like($one->ctl(qw(resume --wait)), qr/^0 /, 'the operator ends it');

begin_restore();
pause_during_checks();
like($one->ctl('resume'), qr/^0 Success/, '... and resume it');
$cluster->wait_for('the restore has paused the cluster', sub { $cluster->operation->{own_pause} eq 'owned' });
$two->freeze('supervisor');
like($one->ctl('resume'), qr/^1 .*A restore is in progress/s, 'the pause of the restore cannot be ended');
$two->thaw;
like($one->ctl('restore'), qr/^0 .*Success/s, 'the restore succeeds');
ok(!$cluster->key_json('config')->{pause}, '... and has ended its own pause');
is($_->sql('TABLE kept'), 42, "$_->{name} has the data") for $one, $two;

done_testing();
