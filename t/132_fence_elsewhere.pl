# What a refused commit would not undo (on other servers, in files) is refused
# before it is done.

use strict;
use warnings;

use IPC::Run;

use LeasePage;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $over = qr/cannot \w.*: the leader lease of this server has expired/;
my $lost = qr/server closed the connection unexpectedly|connection to server was lost/;

lease('create');
lease('never');
my $node = PostgreSQL::Test::Cluster->new('primary');
$node->init(allows_streaming => 'logical');
$node->append_conf('postgresql.conf', qq{
shared_preload_libraries = 'patroni_bgw'
patroni.lease_page = '$lease_page'
autovacuum = off
});
$node->start;
my $other = PostgreSQL::Test::Cluster->new('other');
$other->init(allows_streaming => 'logical');
$other->start;

my $close = "$lease_tool $lease_page close";
my ($host, $port) = ($other->host, $other->port);
$other->safe_psql('postgres', 'CREATE TABLE remote (i int); ALTER TABLE remote REPLICA IDENTITY FULL; CREATE PUBLICATION p FOR TABLE remote');
$node->safe_psql('postgres', qq{
CREATE EXTENSION postgres_fdw;
CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '$host', port '$port', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER other;
CREATE TABLE local (i int);
CREATE TABLE remote (i int);
CREATE FOREIGN TABLE abroad (i int) SERVER other OPTIONS (table_name 'remote');
CREATE TABLE mixed (i int) PARTITION BY RANGE (i);
CREATE TABLE mixed_near PARTITION OF mixed FOR VALUES FROM (0) TO (100);
CREATE FOREIGN TABLE mixed_far PARTITION OF mixed FOR VALUES FROM (100) TO (200) SERVER other OPTIONS (table_name 'remote');
CREATE FUNCTION close_fence() RETURNS event_trigger LANGUAGE plpgsql AS \$\$ BEGIN COPY (SELECT 1) TO PROGRAM 'cat > /dev/null; $close'; END \$\$;
});

sub is_refused
{
	my ($name, $sql, $database) = @_;
	my ($status, $out, $err) = $node->psql($database // 'postgres', "\\set VERBOSITY verbose\n$sql");

	like($err, qr/ERROR:  25006: $over/, "$name is refused");
	return $err;
}

sub remote_rows
{
	return $other->safe_psql('postgres', 'SELECT count(*) FROM remote');
}

# --- foreign tables ---

$node->safe_psql('postgres', 'BEGIN; INSERT INTO local VALUES (1); INSERT INTO abroad VALUES (1); COMMIT; COPY (SELECT 1) TO PROGRAM ' . "'cat > /dev/null'");
is(remote_rows(), 1, 'with the lease a foreign table can be written to');

lease('close');
is_refused('an insert into a foreign table', 'INSERT INTO abroad VALUES (2);');
is_refused('one beside a local table', "BEGIN; INSERT INTO local VALUES (2); INSERT INTO abroad VALUES (2);\nCOMMIT;");
is_refused('COPY into a foreign table', "COPY abroad FROM STDIN;\n2\n\\.\n");
is_refused('TRUNCATE of one', 'TRUNCATE abroad;');
is($node->safe_psql('postgres', 'SELECT count(*) FROM abroad'), 1, 'reading one is not');

# postgres_fdw is known to the session already when the transaction begins.
my %writes = (
	'an insert' => 'INSERT INTO abroad VALUES (3);',
	'one through a partitioned table' => 'INSERT INTO mixed VALUES (1), (103);',
	'a COPY through one' => "COPY mixed FROM STDIN;\n1\n103\n\\.",
	'an update' => 'UPDATE abroad SET i = 3;',
);
for my $name (sort keys %writes)
{
	lease('never');
	is_refused("$name whose lease ends before the commit",
		"BEGIN;\nINSERT INTO local VALUES (3);\n$writes{$name}\n\\! $close\nCOMMIT;");
	is($other->safe_psql('postgres', 'SELECT count(*) FROM remote WHERE i > 2') . $node->safe_psql('postgres', 'SELECT count(*) FROM local WHERE i > 2'),
		'00', "$name has changed neither server");
}

# --- subscriptions: the slot is on the publisher ---

my $create = "CREATE SUBSCRIPTION s CONNECTION '" . $other->connstr . " dbname=postgres' PUBLICATION p WITH (copy_data = false)";

sub remote_slots
{
	return $other->safe_psql('postgres', 'SELECT count(*) FROM pg_replication_slots WHERE NOT temporary');
}

is_refused('CREATE SUBSCRIPTION', "$create;");
is(remote_slots(), 0, 'and the publisher has made no slot');
lease('never');
$node->safe_psql('postgres', $create);
is(remote_slots(), 1, 'with the lease it has');
lease('close');
is_refused('DROP SUBSCRIPTION', 'DROP SUBSCRIPTION s;');
is_refused('ALTER SUBSCRIPTION', 'ALTER SUBSCRIPTION s REFRESH PUBLICATION;');
is(remote_slots(), 1, 'and the publisher has dropped nothing');
lease('never');
$node->safe_psql('postgres', 'DROP SUBSCRIPTION s');
is(remote_slots(), 0, 'with the lease it does');

# An event trigger ends the lease when the slot is made already.
$node->safe_psql('postgres', 'CREATE EVENT TRIGGER late ON ddl_command_end EXECUTE FUNCTION close_fence()');
lease('never');
like(is_refused('a subscription that is made when the lease ends', "$create;"),
	qr/HINT:  .*Check whether the publisher has already created or dropped the subscription's slot/, 'the error says where to look');
lease('never');

# --- statements that work long or in several transactions ---

like(is_refused('an index that is built when the lease ends', 'CREATE INDEX CONCURRENTLY late ON local (i);'),
	qr/HINT:  .*an invalid index/, 'the error says what may be left');
lease('never');
$node->safe_psql('postgres', 'SET session_replication_role = replica; DROP EVENT TRIGGER late; DROP INDEX IF EXISTS late; CREATE INDEX i ON local (i)');
lease('close');
is_refused($_, "$_;") for 'VACUUM local', 'VACUUM FULL local', 'ANALYZE local', 'CLUSTER local USING i',
  'REINDEX TABLE CONCURRENTLY local', 'REINDEX INDEX i', 'DROP INDEX CONCURRENTLY i', 'CREATE INDEX CONCURRENTLY j ON local (i)',
  'ALTER TABLE mixed DETACH PARTITION mixed_near CONCURRENTLY';
lease('never');
$node->safe_psql('postgres', $_) for 'VACUUM local', 'CLUSTER local USING i', 'REINDEX TABLE CONCURRENTLY local', 'DROP INDEX CONCURRENTLY i';

# --- databases: their files go before the commit ---

lease('close');
is_refused($_, "$_;") for 'CREATE DATABASE d', 'DROP DATABASE template1', 'ALTER DATABASE template1 CONNECTION LIMIT 5', "DROP TABLESPACE nowhere";
lease('never');
$node->safe_psql('postgres', 'CREATE DATABASE doomed');

# It waits for a checkpoint when the lease ends.
my $checkpointer = $node->safe_psql('postgres', "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
kill 'STOP', $checkpointer;
my ($out, $err) = ('', '');
my $client = IPC::Run::start([ 'psql', '-XAtq', '-d', $node->connstr('postgres'), '-c', 'DROP DATABASE doomed' ], '>', \$out, '2>', \$err);
my $waits = $node->poll_query_until('postgres', "SELECT count(*) = 1 FROM pg_stat_activity WHERE query LIKE 'DROP%' AND wait_event LIKE 'Checkpoint%'");
lease('close');
kill 'CONT', $checkpointer;
die 'DROP DATABASE does not wait for a checkpoint' unless $waits;
$client->finish;
like($err, $lost, 'a database that is dropped when the lease ends: the client is not told');
is($node->safe_psql('postgres', "SELECT count(*) FROM pg_database WHERE datname = 'doomed'"), 0, 'but it is gone, and not left as a wreck');

# --- slots over replication connections ---

sub replication
{
	my ($kind, $command) = @_;
	my ($out, $err) = ('', '');

	IPC::Run::run([ 'psql', '-XAtq', '-d', $node->connstr('postgres') . " replication=$kind", '-c', $command ], '>', \$out, '2>', \$err);
	return $out . $err;
}

sub slots
{
	return $node->safe_psql('postgres', "SELECT coalesce(string_agg(slot_name, ' ' ORDER BY slot_name), '') FROM pg_replication_slots");
}

lease('never');
like(replication('true', 'CREATE_REPLICATION_SLOT there PHYSICAL'), qr/^there\|/, 'with the lease a slot is made');
lease('close');
like(replication('true', 'CREATE_REPLICATION_SLOT made PHYSICAL RESERVE_WAL'), $over, 'without it a slot is refused');
is(slots(), 'there', 'and none is left');
like(replication('true', 'CREATE_REPLICATION_SLOT made TEMPORARY PHYSICAL'), qr/^made\|/, 'a temporary one is made: backups need it');
like(replication('true', 'DROP_REPLICATION_SLOT there'), $over, 'who drops one hears that it is dropped here alone');
lease('never');
like(replication('database', 'CREATE_REPLICATION_SLOT logical LOGICAL test_decoding'), qr/^logical\|/, 'with the lease a logical slot is made');
is(replication('database', 'DROP_REPLICATION_SLOT logical'), '', 'and dropped');

$node->stop;
$other->stop;
done_testing();
