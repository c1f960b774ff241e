# The supervisor ends a shutdown by pg_ctl that does not finish.  The first query after a start sees all members.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('stuck', members => 2, dcs => { ttl => 15, loop_wait => 1, retry_timeout => 6, primary_stop_timeout => 5 });

$cluster->start;
my $primary = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;

$primary->sql('CREATE TABLE t AS SELECT 42');
$cluster->settle;

$standby->stop_server('fast');
my $members = $cluster->wait_for('the standby accepts connections', sub {
	my ($status, $out, $err) = $standby->try_sql('SELECT count(*) FROM patroni.member');

	return ($status == 0 || $err =~ /ERROR/) && [ $status == 0 ? $out : $err ];
}, every_ms => 1);
is($members->[0], 2, 'the first query after a start sees all members');
$cluster->settle;

# A fast shutdown waits for every child of the postmaster.
my $postmaster = $primary->postmaster_pid;
my $offset = $primary->log_size;

kill 'STOP', $primary->sql(q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'logical replication launcher'});
kill 'INT', $postmaster;
$cluster->wait_for('the postmaster exits', sub { !PatroniCluster::is_alive($postmaster) });
like($primary->log_text($offset), qr/Rule "stop-overdue".*received immediate shutdown request/s, 'the shutdown becomes immediate');
$cluster->wait_for_leader;
$cluster->wait_until_streaming;
is($_->sql('TABLE t'), 42, "$_->{name} runs again and has the data") for $cluster->nodes;

done_testing();
