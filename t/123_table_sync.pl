# A table that a subscription has just copied goes on in a failover, though the next
# primary does not know that the copy is complete, and the copy's slot does not stay
# on the publisher.

use strict;
use warnings;

use IPC::Run;
use PatroniCluster;
use PostgreSQL::Test::Cluster;
use Test::More;

my $publisher = PostgreSQL::Test::Cluster->new('publisher');
$publisher->init(allows_streaming => 'logical');
$publisher->start;
$publisher->safe_psql('postgres', 'CREATE TABLE t AS SELECT 1 AS i; CREATE PUBLICATION p FOR TABLE t WITH (publish = insert)');

# ttl also limits how long the senders may be frozen: after it, a standby is no longer synchronous.
my $cluster = PatroniCluster->new('table-sync', members => 2, dcs => { ttl => 15 },
	parameters => { wal_retrieve_retry_interval => '200ms' });
$cluster->start;
my $leader = $cluster->leader;
my $state = q{SELECT srsubstate FROM pg_subscription_rel};
my $workers = q{SELECT pid FROM pg_stat_subscription WHERE pid IS NOT NULL AND relid IS};

# The copy waits for a lock, then the worker that applies changes stands still: the table is copied, but not done.
$leader->sql('CREATE TABLE t (i int)');
my ($in, $out) = ("BEGIN; LOCK TABLE t IN SHARE MODE;\n\\echo locked\n", '');
my $lock = IPC::Run::start([ 'psql', '-Xq', '-d', "host=$cluster->{sockets} port=$leader->{port} user=postgres dbname=postgres" ],
	'<', \$in, '>', \$out, '2>&1');
$lock->pump until $out =~ /locked/;
$leader->sql("CREATE SUBSCRIPTION s CONNECTION 'host=" . $publisher->host . ' port=' . $publisher->port . " dbname=postgres' PUBLICATION p");
$leader->wait_for_sql("SELECT count(*) = 1 FROM ($workers NOT NULL) w");
# it holds no lock while it waits for changes
my $apply = $cluster->wait_for('the worker that applies changes waits', sub {
	$leader->sql("SELECT pid FROM pg_stat_activity WHERE pid = ($workers NULL) AND wait_event = 'LogicalApplyMain'");
});
kill 'STOP', $apply;
$in .= "COMMIT;\n\\q\n";
$lock->finish;
$leader->wait_for_sql("SELECT ($state) = 'f'");
$cluster->wait_until_replayed;

# From here the standby gets nothing.
$leader->freeze_senders;
$publisher->safe_psql('postgres', 'INSERT INTO t VALUES (2)');
kill 'CONT', $apply;
$leader->wait_for_sql("SELECT ($state) IN ('s', 'r')");
is($publisher->safe_psql('postgres', q{SELECT count(*) FROM pg_replication_slots WHERE slot_name LIKE 'pg_%_sync_%'}), '1',
	'the slot is there as long as the next primary may need it');
my ($new) = $cluster->standbys;
is($new->sql($state), 'f', 'which does not know that the table is done');
$leader->kill9;
$leader->thaw;
$cluster->wait_for_leader(is => $new);
$publisher->safe_psql('postgres', 'INSERT INTO t VALUES (3)');
$cluster->wait_for('the table goes on', sub { $new->sql('SELECT count(*) FROM t') >= 3 }, every_ms => 100, or_undef => 1);
is($new->sql('SELECT i FROM t ORDER BY i'), "1\n2\n3", 'it has every change, once');
ok($publisher->poll_query_until('postgres', q{SELECT count(*) = 0 FROM pg_replication_slots WHERE slot_name LIKE 'pg_%_sync_%'}),
	'then the slot is dropped');

# A worker that was ended before it could drop the slot.
my $left = $publisher->safe_psql('postgres', q{SELECT pg_create_logical_replication_slot(format('pg_%s_sync_%s_%s',
	} . $new->sql(q{SELECT format('%s, %s, %L', srsubid, srrelid, (pg_control_system()).system_identifier) FROM pg_subscription_rel})
	  . q{), 'pgoutput')});
ok($left, 'a slot that was left behind');
$new->wait_for_sql("SELECT count(pg_terminate_backend(pid)) = 1 FROM ($workers NULL) w");
ok($publisher->poll_query_until('postgres', q{SELECT count(*) = 0 FROM pg_replication_slots WHERE slot_name LIKE 'pg_%_sync_%'}),
	'is dropped when the next worker starts');

$new->sql('DROP SUBSCRIPTION s');
$publisher->stop;
done_testing();
