# A restore is not undone because the removal of a staged backup takes longer than --timeout.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster time_on);
use TestTools;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $timeout = 25;
my $cluster = backed_up_cluster('slow_removal', members => 2);
my $primary = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;
my ($library, $control, $stage) = ("$cluster->{base}/stall.so", "$cluster->{base}/stall", "$standby->{data_directory}.patroni-staged");

chmod 0755, build_tool($library, 'test/tools/stall.c', '-ldl');
$standby->stop;
$standby->start(environment => { LD_PRELOAD => $library, STALL_CONTROL => $control, STALL_DIRECTORY => $stage });
$cluster->settle;
$primary->sql('CREATE TABLE commits AS SELECT 1');
my $time = time_on($primary);
$primary->sql('INSERT INTO commits VALUES (2)');

# The removal flushes the directory when it has removed this file.
PatroniCluster::spew(PatroniCluster::make_directory($stage) . '/complete', '');
PatroniCluster::spew($control, 'disk');
$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $standby->{yaml}, qw(restore --force --time), $time, '--timeout', $timeout ]);
$cluster->wait_for('the removal has begun', sub { !-e "$stage/complete" }, every_ms => 200);
$cluster->stop_beside('restore', 'KILL');
my $until = time + $timeout + 5;
$cluster->wait_for('the timeout has passed', sub { time > $until }, every_ms => 1000);
is(join(' ', @{ $cluster->operation }{qw(state phase)}), 'running check', 'the restore waits for the removal') or diag explain $cluster->operation;
unlink $control;
like($primary->ctl('restore'), qr/^0 .*Success: the cluster is restored$/ms, '... and succeeds');
is($_->sql('TABLE commits'), 1, "$_->{name} has the restored data") for $standby, $primary;
ok(!-e $stage, 'nothing staged is left');

done_testing();
