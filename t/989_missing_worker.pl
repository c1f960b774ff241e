# A standby whose worker cannot start is not promoted, so the cluster is not healthy.  A worker that restarts is no fault.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('workerless', members => 2, dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;

	$config->{postgresql}{parameters}{dynamic_library_path} = "$node->{directory}:\$libdir";
});
my ($primary, $standby) = $cluster->nodes;
my $damaged = "$standby->{directory}/patroni_worker.so";

sub n_alarms { return ($primary->rest('/metrics')->{content} =~ /^patroni_cluster_reasons_total\{.*code="worker_missing"\} (\d+)$/m)[0] // 0; }

$cluster->start;
$cluster->settle;

my $worker = $standby->worker_pid;

kill 'TERM', $worker;
$cluster->wait_for('there is a new worker', sub { ($standby->worker_pid // $worker) != $worker });
$cluster->settle;
is(n_alarms(), 0, 'a worker that restarts is not reported');

PatroniCluster::spew($damaged, 'not a library');
kill 'TERM', $standby->worker_pid;
$cluster->soon('a missing worker is', qr/Health: degraded.*"node2" has no patroni worker/s, sub { $primary->ctl('list') });
is(n_alarms(), 1, '... with its own code');

unlink $damaged;
$cluster->soon('the finding ends when the worker runs again', qr/Health: healthy/, sub { $primary->ctl('list') });
is($cluster->switch_to($standby), $standby, '... and the standby can be promoted');

done_testing();
