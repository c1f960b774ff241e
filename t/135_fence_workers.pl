# A background worker waits while the fence is closed, before and after its commit.  It commits nothing
# meanwhile, continues with the lease, and does not delay a shutdown.  It also waits on a full volume,
# unless that would hinder the remedy.

use strict;
use warnings;

use LeasePage;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use TestTools;
use Test::More;

my $directory = PostgreSQL::Test::Utils::tempdir();
chomp(my $include = `pg_config --includedir-server`);
build_tool("$directory/scheduler.so", 'test/tools/scheduler.c', "-I$include");

lease('create');
lease('never');
my $node = PostgreSQL::Test::Cluster->new('primary');
$node->init(allows_streaming => 1);
$node->append_conf('postgresql.conf', qq{
dynamic_library_path = '\$libdir:$directory'
shared_preload_libraries = 'patroni_bgw,scheduler'
patroni.lease_page = '$lease_page'
autovacuum = off
});
$node->start;
$node->safe_psql('postgres', 'CREATE TABLE done (n int); CREATE SEQUENCE s');

my ($offset, $pid) = (0);

sub find_scheduler
{
	$node->wait_for_log(qr/the scheduler is ready/, $offset);
	$pid = $node->safe_psql('postgres', q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'scheduler'});
	return;
}

sub define_job
{
	my ($sql) = @_;

	return $node->safe_psql('postgres', "SET synchronous_commit = local; CREATE OR REPLACE FUNCTION job() RETURNS void LANGUAGE sql AS \$\$$sql\$\$");
}

sub start_job { $offset = -s $node->logfile; return kill 'HUP', $pid; }
sub new_log { return slurp_file($node->logfile, $offset); }
sub rows { return $node->safe_psql('postgres', 'SELECT count(*) FROM done'); }

# The first new line of the log that says what has become of the job.
sub outcome
{
	my $pattern = qr/(scheduler waits for .*|the job is done|ERROR: .*|FATAL: .*)/;

	$node->wait_for_log($pattern, $offset);
	my ($line) = new_log() =~ $pattern;

	return $line;
}

sub outcome_with_lease { $offset = -s $node->logfile; lease('never'); return outcome(); }

find_scheduler();
my $n_rows = 0;
for my $case ([ 'commit', '1' ], [ 'call nextval()', q{nextval('s')} ])
{
	my ($what, $value) = @$case;

	define_job("INSERT INTO done VALUES ($value)");
	lease('close');
	start_job();
	is(outcome(), "scheduler waits for the leader lease to $what", "without the lease, a worker waits to $what");
	is(rows(), $n_rows, '... and commits nothing');
	is(outcome_with_lease(), 'the job is done', '... until the lease is back');
	is(rows(), ++$n_rows, '... and then commits');
}
is(lease_counter('refused_commits'), 0, 'no commit counts as refused');

sub job_on_full_volume { lease('full'); start_job(); return outcome(); }

# The scheduler is not restarted.
sub restart
{
	lease('roomy');
	$offset = -s $node->logfile;
	$node->restart;
	return find_scheduler();
}

define_job('INSERT INTO done VALUES (1)');
is(job_on_full_volume(), 'scheduler waits for free space', 'on a full volume, a worker waits');
is(rows(), $n_rows, '... and writes nothing');
$offset = -s $node->logfile;
lease('roomy');
is(outcome(), 'the job is done', '... until there is space');

job_on_full_volume();
$offset = -s $node->logfile;
is($node->psql('postgres', "SET lock_timeout = '${PostgreSQL::Test::Utils::timeout_default}s'; TRUNCATE done"), 0, 'it does not block TRUNCATE of its table');
like(outcome(), qr/^ERROR: +cannot write/, '... but is rejected then');
$n_rows = 0;
restart();

job_on_full_volume();
$offset = -s $node->logfile;
$node->safe_psql('postgres', "SELECT pg_terminate_backend($pid)");
like(outcome(), qr/^FATAL: +terminating a process that waits for free space/, 'it can be terminated, although it handles SIGTERM itself');
restart();

define_job('SELECT pg_current_xact_id(); INSERT INTO done VALUES (1)');
like(job_on_full_volume(), qr/^ERROR: +cannot write/, 'a transaction that may have written does not wait');
restart();

define_job('INSERT INTO done VALUES (1)');
lease('close');
start_job();
outcome();
ok($node->stop('fast', fail_ok => 1), 'a worker that waits to commit does not delay a shutdown');
lease('never');
$node->append_conf('postgresql.conf', "synchronous_standby_names = 'standby'");
$node->start;
is(rows(), $n_rows, '... and has committed nothing');
find_scheduler();

# The lease expires while the commit waits for a standby.
$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->append_conf('postgresql.conf', "shared_preload_libraries = ''");

sub commit_in_lapse
{
	start_job();
	$node->poll_query_until('postgres', "SELECT wait_event = 'SyncRep' FROM pg_stat_activity WHERE pid = $pid") or die 'the commit does not wait';
	lease('close');
	$standby->start;
	return outcome();
}

is(commit_in_lapse(), 'scheduler waits for the leader lease to continue after a commit', 'a worker waits if the lease expires during its commit');
unlike(new_log(), qr/the job is done/, '... without acting on that commit');
is(outcome_with_lease(), 'the job is done', '... until the lease is back');

$standby->stop;
commit_in_lapse();
ok($node->stop('fast', fail_ok => 1), 'that wait does not delay a shutdown either');
like(new_log(), qr/withheld the acknowledgement of a commit/, '... and the commit is withheld');

done_testing();
