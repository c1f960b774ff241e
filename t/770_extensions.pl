# run as root
# TimescaleDB, PostGIS, pgvector, pg_cron and pg_partman in a cluster from "patroni_ctl setup --preload".  Their data can be read and
# written, and their jobs run, after a lapse of the lease, a failover, a rewind, a restore and, given two versions, a major upgrade.
# A private copy has the data and runs no job.  scripts/with-extensions.sh provides the servers.

use strict;
use warnings;

use JSON::PP qw(decode_json);
use PatroniCluster;
use SetupCluster qw(setup_cluster adapt_to_tests);
use Test::More;

plan skip_all => 'needs scripts/with-extensions.sh' unless $ENV{PATRONI_TEST_EXTENSIONS};
plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();

my ($from, $to) = map { (PatroniCluster::run_command([ "$_/postgres", '--version' ]))[1] =~ /(\d+)/ } grep { $_ } @ENV{qw(PG_BINDIR NEXT_BINDIR)};
my %parameters = ('cron.use_background_workers' => 'on', 'pg_partman_bgw.dbname' => 'postgres', 'pg_partman_bgw.interval' => 1,
	'timescaledb.telemetry_level' => 'off', 'timescaledb.license' => 'apache');

my $cluster = setup_cluster('extensions',
	options => sub {
		('--preload', 'timescaledb,pg_cron,pg_partman_bgw', '--backup-repository', PatroniCluster::make_directory("$_[0]{cluster}{base}/repository"));
	},
	edit => sub {
		my $lines = join '', map { "        $_: \"$parameters{$_}\"\n" } sort keys %parameters;

		adapt_to_tests();
		s/heartbeat_timeout: 25s/heartbeat_timeout: 10s/;
		s/^( {6}parameters:\n)/$1$lines/m or die 'setup has written no dynamic parameters';
	});
my @nodes = $cluster->nodes;

# Debian's layout, in which "upgrade" finds the new version.
for my $node (@nodes)
{
	symlink $ENV{PG_BINDIR}, PatroniCluster::make_directory("$node->{directory}/$from") . '/bin';
	symlink $ENV{NEXT_BINDIR}, PatroniCluster::make_directory("$node->{directory}/$to") . '/bin' if $to;
	$node->{data_directory} = "$node->{directory}/$from/demo";
	PatroniCluster::spew($node->{yaml},
		PatroniCluster::slurp($node->{yaml}) =~ s{bin_dir: .*\n.*data_dir: .*}{bin_dir: $node->{directory}/$from/bin\n  data_dir: $node->{data_directory}}r);
}

sub is_writable { my ($node) = @_; return ($node->try_sql('SHOW transaction_read_only', timeout => 5))[1] eq 'off'; }

# The primary, once the cluster is healthy and has a backup.
sub settle
{
	my $said;

	$cluster->wait_for('check passes', sub { ($said = $nodes[0]->ctl('check')) =~ /^0 .*Members: 3,/s }, every_ms => 3000, timeout => 240, or_undef => 1)
	  or die "check does not pass: $said\n";
	$cluster->wait_for('there is a backup', sub { $nodes[0]->ctl(qw(backup list)) =~ /\d{8}-\d{6}F/ }, every_ms => 2000, timeout => 300);
	return $cluster->wait_for('a member accepts writes', sub { (grep { is_writable($_) } @nodes)[0] });
}

# --- data and jobs ---

my $n_rows = 0;

sub add_rows
{
	my ($node) = @_;

	$n_rows++;
	return $node->sql("INSERT INTO readings VALUES ('2020-01-01'::timestamptz + $n_rows * interval '30 days', $n_rows);
		INSERT INTO places VALUES ($n_rows, ST_Point($n_rows, 0)); INSERT INTO items VALUES ($n_rows, '[$n_rows,0,0]');
		INSERT INTO orders VALUES (now(), $n_rows)");
}

# Each of the five numbers is $n_rows.  Every reading has its own chunk, and the nearest neighbors come from the indexes.
my $read_all = q{SET enable_seqscan = off; SELECT (SELECT count(*) FROM readings), (SELECT count(*) FROM show_chunks('readings')),
	(SELECT n FROM places ORDER BY place <-> ST_Point(1000, 0) LIMIT 1), (SELECT n FROM items ORDER BY embedding <-> '[1000,0,0]' LIMIT 1),
	(SELECT count(*) FROM orders)};

# Debian's TimescaleDB is the Apache edition.  Its scheduler starts jobs, but it lacks add_job() and the code that a job runs.  After
# a failover TimescaleDB delays an interrupted job by five minutes, so each check has a new one.  ALTER TABLE makes the scheduler see it.
sub add_timescale_job
{
	my ($node) = @_;

	return $node->sql(q{UPDATE _timescaledb_config.bgw_job SET scheduled = false;
		INSERT INTO _timescaledb_config.bgw_job (application_name, schedule_interval, max_runtime, max_retries, retry_period,
			proc_schema, proc_name, fixed_schedule) VALUES ('test', '1 s', '1 h', -1, '1 s', 'public', 'job', false) RETURNING id;
		ALTER TABLE _timescaledb_cache.cache_inval_bgw_job RESET (fillfactor)});
}

sub grows
{
	my ($node, $query, $name) = @_;
	my $before = $node->sql($query);

	return $cluster->is_soon(sub { $node->sql("SELECT ($query) > $before") }, 't', $name, every_ms => 300);
}

sub all_works
{
	my ($primary, $when) = @_;

	add_rows($primary);
	$cluster->is_soon(sub { join ' ', map { ($_->try_sql($read_all))[1] } grep { $_->is_started } @nodes },
		join(' ', map { join '|', ($n_rows) x 5 } grep { $_->is_started } @nodes), "$when: all members have the data", every_ms => 500);
	my $job = add_timescale_job($primary);
	my $n_partitions = $primary->sql("SELECT count(*) FROM pg_inherits WHERE inhparent = 'orders'::regclass");

	$primary->sql('UPDATE partman.part_config SET premake = premake + 2');
	$cluster->is_soon(sub { $primary->sql("SELECT count(*) > $n_partitions FROM pg_inherits WHERE inhparent = 'orders'::regclass") }, 't',
		"$when: pg_partman creates partitions", every_ms => 300);
	grows($primary, 'SELECT count(*) FROM ticks', "$when: pg_cron runs jobs");
	grows($primary, "SELECT coalesce(sum(total_runs), 0) FROM _timescaledb_internal.bgw_job_stat WHERE job_id = $job", "$when: TimescaleDB starts jobs");
	return;
}

my $schedulers = q{SELECT string_agg(pid::text, ' ' ORDER BY pid) FROM pg_stat_activity
	WHERE backend_type ~ '^(pg_cron launcher|TimescaleDB Background Worker (Launcher|Scheduler))$'};

$_->start for @nodes;
my $primary = settle();
$primary->sql(q{CREATE SCHEMA partman; CREATE EXTENSION pg_partman SCHEMA partman;
	CREATE EXTENSION timescaledb; CREATE EXTENSION postgis; CREATE EXTENSION vector; CREATE EXTENSION pg_cron;
	CREATE TABLE readings (at timestamptz NOT NULL, n int); SELECT create_hypertable('readings', 'at');
	CREATE PROCEDURE job(id int, config jsonb) LANGUAGE sql AS 'SELECT 1';
	CREATE TABLE places (n int, place geometry); CREATE INDEX ON places USING gist (place);
	CREATE TABLE items (n int, embedding vector(3)); CREATE INDEX ON items USING hnsw (embedding vector_l2_ops);
	CREATE TABLE ticks (at timestamptz DEFAULT now()); SELECT cron.schedule('1 seconds', 'INSERT INTO ticks DEFAULT VALUES');
	CREATE TABLE orders (at timestamptz NOT NULL, n int) PARTITION BY RANGE (at)});
my $interval = $primary->sql(q{SELECT extversion < '5' FROM pg_extension WHERE extname = 'pg_partman'}) eq 't' ? q{'native', 'daily'} : q{'1 day'};
$primary->sql("SELECT partman.create_parent('public.orders', 'at', $interval); UPDATE partman.part_config SET infinite_time_partitions = true");
PatroniCluster::measured($primary->sql(q{SELECT current_setting('server_version') || ': ' || string_agg(extname || ' ' || extversion, ', ' ORDER BY extname)
	FROM pg_extension WHERE extname !~ 'plpgsql|patroni'}));
all_works($primary, 'at first');

# --- a lapse of the lease ---

# A commit that does not wait for a standby meets the closed fence.  One that does is completed while the fence is closed.
for my $level (qw(local on))
{
	my @standbys = grep { $_ != $primary } @nodes;

	$primary->sql("ALTER SYSTEM SET synchronous_commit = $level; SELECT pg_reload_conf()");
	my ($before, $offset) = ($primary->sql($schedulers), $primary->log_size);

	$_->freeze('all') for @standbys;
	$cluster->wait_for('the fence closes', sub { !is_writable($primary) });
	$primary->wait_for_log(qr/TimescaleDB Background Worker Scheduler.* waits for the leader lease/, $offset) if $level eq 'local';
	$_->thaw for @standbys;
	$primary->sql('ALTER SYSTEM RESET synchronous_commit; SELECT pg_reload_conf()');
	is(settle(), $primary, "a lapse with synchronous_commit = $level: the primary remains");
	like($before, qr/^\d+ \d+ \d+/, '... has schedulers');
	is($primary->sql($schedulers), $before, '... and none has exited');
	unlike($primary->log_text($offset), qr/cannot \w.*lease of this server has expired|withheld/, '... and no worker has got an error');
	all_works($primary, 'after the lapse');
}

# --- a failover, and a rewind ---

my $former = $primary;
my $offset = $former->log_size;
my @others = grep { $_ != $former } @nodes;

$cluster->cut($former, $_) for @others;
$former->sql(q{SET synchronous_commit = local; INSERT INTO readings VALUES ('2019-01-01', 0); INSERT INTO items VALUES (0, '[999,0,0]')});
$primary = $cluster->wait_for('a standby is promoted', sub { (grep { is_writable($_) } @others)[0] });
$former->kill9;
all_works($primary, 'after a failover');

$cluster->join_again($former, $_) for @others;
$former->start;
settle();
like($former->log_text($offset), qr/pg_rewind/, 'the former primary is rewound');
unlike($former->log_text($offset), qr/cloning/, '... and not cloned');
like($primary->ctl(qw(switchover --force --candidate), $former->{host}), qr/^0 /, '... and becomes the primary again');
is($primary = settle(), $former, '... which it remains');
all_works($primary, 'after a rewind');

# --- a copy and a restore ---

like($primary->ctl(qw(backup now)), qr/^0 /, 'a backup is taken');
add_rows($primary);
my $time = $primary->sql('SELECT clock_timestamp() FROM pg_sleep(1)');
$primary->sql('DROP TABLE readings; DROP TABLE places, items');

like($primary->ctl(qw(copy create --time), $time), qr/^0 /, 'a private copy is created');
my $host = decode_json($primary->ctl(qw(copy list --format json)) =~ s/^0 //r)->[0]{Host};

sub in_copy
{
	my ($sql) = @_;
	my (undef, @output) = PatroniCluster::run_command(
		[ $cluster->in_namespace($primary->{name}), PatroniCluster::as_user(), qw(psql -XAtq -p 5432 -U postgres -h), $host ], input => $sql);

	return join '', @output;
}

my $traces = q{SELECT (SELECT count(*) FROM ticks), (SELECT sum(total_runs) FROM _timescaledb_internal.bgw_job_stat)};
my $traces_at_first = in_copy($traces);
is(in_copy($read_all), join('|', ($n_rows) x 5), 'the copy has the data');
my $n_ticks = $primary->sql('SELECT count(*) FROM ticks');
$primary->wait_for_sql("SELECT count(*) > $n_ticks + 5 FROM ticks");
like("$traces_at_first " . in_copy($traces), qr/^(\d+\|\d+) \1$/, '... runs no job while the cluster runs five');
is(in_copy(q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~* 'cron|timescale|partman'}), 0, '... and has no scheduler');
like($primary->ctl(qw(copy remove)), qr/^0 /, 'it is removed');

like($primary->ctl(qw(restore --force --time), $time), qr/^0 /, 'the cluster is restored');
all_works($primary = settle(), 'after a restore');

# --- a major upgrade ---

if ($to)
{
	like($primary->ctl(qw(upgrade --force --to), $to), qr/^0 /, "the cluster is upgraded to $to");
	$_->{data_directory} = "$_->{directory}/$to/demo" for @nodes;
	$primary = settle();
	is($primary->sql(q{SELECT current_setting('server_version_num')::int / 10000}), $to, '... and runs that version');
	all_works($primary, 'after an upgrade');
}

done_testing();
