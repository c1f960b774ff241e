# Without the leader lease a subscriber applies and confirms nothing, prepared
# transactions included, and a consumer gets nothing new; with the next lease each
# change comes once.
# run alone

use strict;
use warnings;

use LeasePage;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

lease('create');
lease('never');

my $publisher = PostgreSQL::Test::Cluster->new('publisher');
$publisher->init(allows_streaming => 'logical');
$publisher->append_conf('postgresql.conf', 'max_prepared_transactions = 10');
$publisher->start;
my $subscriber = PostgreSQL::Test::Cluster->new('subscriber');
$subscriber->init(allows_streaming => 'logical');
$subscriber->append_conf('postgresql.conf', qq{
shared_preload_libraries = 'patroni_bgw'
patroni.lease_page = '$lease_page'
max_prepared_transactions = 10
wal_retrieve_retry_interval = '100ms'
autovacuum = off
});
$subscriber->start;

$publisher->safe_psql('postgres', 'CREATE TABLE t (i int); CREATE PUBLICATION p FOR TABLE t');
$subscriber->safe_psql('postgres', 'CREATE TABLE t (i int)');
$subscriber->safe_psql('postgres', "CREATE SUBSCRIPTION s CONNECTION 'host=" . $publisher->host . ' port=' . $publisher->port
	  . " dbname=postgres' PUBLICATION p WITH (two_phase = on, disable_on_error = on)");
$subscriber->wait_for_subscription_sync($publisher, 's');
$publisher->poll_query_until('postgres', q{SELECT two_phase FROM pg_replication_slots WHERE slot_name = 's'})
  or die 'prepared transactions are not sent';

sub rows { return $subscriber->safe_psql('postgres', 'SELECT i FROM t ORDER BY i'); }
sub is_confirmed
{
	my ($lsn) = @_;

	return $publisher->safe_psql('postgres', "SELECT confirmed_flush_lsn >= '$lsn' FROM pg_replication_slots WHERE slot_name = 's'");
}

# --- a prepared transaction, and its end ---

$publisher->safe_psql('postgres', "BEGIN; INSERT INTO t VALUES (1); PREPARE TRANSACTION 'one'");
$publisher->wait_for_catchup('s');
is($subscriber->safe_psql('postgres', 'SELECT count(*) FROM pg_prepared_xacts'), '1', 'a transaction is prepared on both');

my $offset = -s $subscriber->logfile;
lease('close');
$publisher->safe_psql('postgres', "COMMIT PREPARED 'one'");
my $lsn = $publisher->lsn('flush');
$subscriber->wait_for_log(qr/cannot apply the publisher's changes: the leader lease of this server has expired/, $offset);
$subscriber->poll_query_until('postgres', q{SELECT count(*) = 1 FROM pg_stat_activity
	WHERE backend_type LIKE 'logical replication%worker' AND wait_event = 'Extension'})
  or die 'no worker waits for the lease';
is(rows(), '', 'its end is not applied without the lease');
is(is_confirmed($lsn), 'f', 'nor confirmed');

lease('never');
ok($subscriber->poll_query_until('postgres', 'SELECT count(*) = 1 FROM t'), 'with the next lease it is applied');
$publisher->wait_for_catchup('s');
is($subscriber->safe_psql('postgres', 'SELECT subenabled FROM pg_subscription'), 't',
	'the subscription is not disabled as after an error');

# --- a consumer that polls ---

$subscriber->safe_psql('postgres', q{SELECT pg_create_logical_replication_slot('polled', 'test_decoding')});
$subscriber->safe_psql('postgres', 'INSERT INTO t VALUES (2)');
lease('close');
my $poll = q{SELECT count(*) FROM pg_logical_slot_get_changes('polled', NULL, NULL) WHERE data LIKE '%INSERT%'};
is($subscriber->safe_psql('postgres', $poll), '0', 'a consumer gets nothing without the lease');
my (undef, undef, $err) = $subscriber->psql('postgres', q{SELECT pg_replication_slot_advance('polled', pg_current_wal_lsn())});
like($err, qr/cannot use a replication slot: the leader lease of this server has expired/, 'nor can it go on to the end');
lease('never');
is($subscriber->safe_psql('postgres', $poll), '1', 'and all of it with the next one');

$subscriber->safe_psql('postgres', 'DROP SUBSCRIPTION s');
$subscriber->stop;
$publisher->stop;
done_testing();
