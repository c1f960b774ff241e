# Commits wait for a moment whenever the only synchronous standby reconnects.  That is no outage.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('reconnect', members => 2, dcs => { LONG_LEASE }, parameters => { wal_retrieve_retry_interval => '500ms' });
my ($primary, $standby) = $cluster->nodes;

sub n_alarms { my ($node) = @_; return ($node->rest('/metrics')->{content} =~ /^patroni_cluster_reasons_total\{.*code="commits_blocked"\} (\d+)$/m)[0] // 0; }
sub verdict_of_list { return join '', ($cluster->patroni_ctl('list'))[ 1, 2 ]; }
sub verdict_on { my ($node) = @_; return ($node->try_sql('SELECT verdict FROM patroni.health'))[1]; }

sub wait_until_healthy
{
	$primary->wait_for_sql(q{SELECT sync_state = 'sync' FROM pg_stat_replication});
	return $cluster->wait_for('both members are healthy', sub { !grep { verdict_on($_) ne 'healthy' } $cluster->nodes });
}

# A standby reconnects at once after the first failure, and after wal_retrieve_retry_interval after the second.
sub disconnect_twice
{
	return $primary->sql(<<'END_OF_TEXT');
DO $$
DECLARE
	sender int = (SELECT pid FROM pg_stat_replication);
BEGIN
	PERFORM pg_terminate_backend(sender);
	WHILE NOT EXISTS (SELECT FROM pg_stat_replication WHERE pid <> sender AND state = 'streaming') LOOP
		PERFORM pg_sleep(0.01), pg_stat_clear_snapshot();
	END LOOP;
	PERFORM pg_terminate_backend(pid) FROM pg_stat_replication;
END $$
END_OF_TEXT
}

$cluster->start;
$cluster->set_sync_mode('on-strict');
$cluster->settle;
wait_until_healthy();
my @before = map { n_alarms($_) } $cluster->nodes;

for my $round (1 .. 4)
{
	disconnect_twice();
	like(verdict_of_list(), qr/Health: (?:healthy|degraded)/, "list during reconnection $round");
	wait_until_healthy();
	sleep 2;    # reconnections without an interval would be an outage
}
is_deeply([ map { n_alarms($_) } $cluster->nodes ], \@before, 'no member has reported blocked commits');

$standby->stop;
like(verdict_of_list(), qr/Health: down.*commits on primary "node1" wait/s, 'list reports commits that remain blocked');
$cluster->is_soon(sub { n_alarms($primary) > $before[0] }, 1, 'and so does the primary');

done_testing();
