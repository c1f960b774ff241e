# The fence's hooks are called in every kind of process: none of them ends for
# that, with the lease or without.

use strict;
use warnings;

use IPC::Run;

use LeasePage;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;

my $over = qr/cannot \w.*: the leader lease of this server has expired/;

lease('create');
lease('never');
my $node = PostgreSQL::Test::Cluster->new('primary');
$node->init(allows_streaming => 'logical');
$node->append_conf('postgresql.conf', qq{
shared_preload_libraries = 'patroni_bgw'
patroni.lease_page = '$lease_page'
autovacuum_naptime = 1s
autovacuum_vacuum_threshold = 1
autovacuum_analyze_threshold = 1
min_parallel_table_scan_size = 0
parallel_setup_cost = 0
parallel_tuple_cost = 0
max_parallel_workers_per_gather = 2
log_autovacuum_min_duration = 0
});
$node->start;
$node->safe_psql('postgres', q{
CREATE SEQUENCE s;
CREATE FUNCTION shout(what text) RETURNS text LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE AS 'BEGIN RETURN upper(what); END';
CREATE TABLE words (what text);
CREATE INDEX ON words (shout(what));
INSERT INTO words SELECT 'word ' || i FROM generate_series(1, 20000) i;
ANALYZE words;
});

my $parallel = "SELECT count(DISTINCT shout(what)) + count(pg_xact_status('3')) FILTER (WHERE false) FROM words";
my $reading = 'SELECT count(DISTINCT shout(what)) FROM words WHERE shout(what) <> \'\'';

like($node->safe_psql('postgres', "EXPLAIN $reading"), qr/Gather/, 'a query has parallel workers');
is($node->safe_psql('postgres', $reading), 20000, 'they call functions with the lease');
is($node->safe_psql('postgres', $parallel), 20000, 'also one that is refused without it');
lease('close');
is($node->safe_psql('postgres', $reading), 20000, 'and without');
like(($node->psql('postgres', $parallel))[2], $over, 'but not that one');

# Autovacuum has an index with a function of a person, and waits at its commit.
my $log_offset = -s $node->logfile;
lease('never');
$node->safe_psql('postgres', "UPDATE words SET what = what || '!'");
lease('close');
$node->wait_for_log(qr/automatic (vacuum|analyze) of table "postgres\.public\.words"|autovacuum waits/, $log_offset);
unlike(slurp_file($node->logfile, $log_offset), qr/cannot commit/, 'autovacuum works or waits');

# SQL in a walsender
my ($out, $err) = ('', '');
sub in_walsender
{
	my ($sql) = @_;

	IPC::Run::run([ 'psql', '-XAtq', '-d', $node->connstr('postgres') . ' replication=database', '-c', $sql ], '>', \$out, '2>', \$err);
	return $out . $err;
}
like(in_walsender("SELECT nextval('s')"), $over, 'a walsender is refused as well');
is(in_walsender("SELECT shout('x')"), "X\n", 'and reads');
lease('never');
like(in_walsender("SELECT nextval('s')"), qr/^\d+$/, 'with the lease it gets its number');

unlike(slurp_file($node->logfile), qr/was terminated by signal|PANIC/, 'no process has crashed');
$node->stop;

# A person in single-user mode is not fenced.
lease('close');
my $in = "SELECT nextval('s')\nSELECT pg_try_advisory_lock(1)\nNOTIFY q\n";
$out = '';
ok(IPC::Run::run([ 'postgres', '--single', '-D', $node->data_dir, 'postgres' ], '<', \$in, '>', \$out, '2>&1'), 'single-user mode ends well');
like($out, qr/nextval = "\d+".*pg_try_advisory_lock = "t"/s, 'and gives numbers and locks');
unlike($out, qr/ERROR|FATAL/, 'without an error');

done_testing();
