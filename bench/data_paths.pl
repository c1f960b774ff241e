#!/usr/bin/perl
# data_paths.pl: clone, backup, restore, private copy and archiving on the cluster from "setup", each in turn with
# the tuned tool by hand.  --help says how.

use strict;
use warnings;

use FindBin;
my ($stage, $sampler);

# runs after the END of PatroniCluster, which comes later in the text
END
{
	local $? = $?;
	kill 'KILL', $sampler if $sampler;
	system('rm', '-rf', $stage) if $stage;
}

use lib "$FindBin::RealBin/lib", "$FindBin::RealBin/../t/lib";

use BenchStatistics qw(median);
use File::Path qw(remove_tree);
use File::Spec ();
use Getopt::Long;
use JSON::PP ();
use List::Util qw(all first max min sum0);
use PatroniCluster;
use POSIX ();
use S3Server;
use SetupCluster qw(adapt_to_tests setup_cluster);
use Time::HiRes qw(sleep time);

my $usage = <<'END_OF_HELP';
usage: bench/data_paths.pl [OPTION...]

Needs root, a build (make), pgBackRest, and seven times the size of the data in $TMPDIR.
It empties the machine's page cache before each run, and stops at the first run that fails.

  --size MB          of the tables (4000)
  --runs N           of each row (5)
  --minutes N        begin no run of the part "data" so long after the data was created
  --parts A,B,...    memory, lease, serial, data, archive (all)
  --segments N       the backlog of WAL in the part "archive" (24)
  --set NAME=VALUE   change the dynamic configuration first
  --peer OPTIONS     of pgBackRest by hand (--compress-type=lz4)
  --smoke            test the benchmark itself on a busy machine: longer timeouts
  --results FILE     results as JSON (bench/results/last_data_paths.json)
  --report-only      no run: the tables of that file
END_OF_HELP
my %option = (size => 4000, runs => 5, parts => 'memory,lease,serial,data,archive', segments => 24, set => [], peer => '--compress-type=lz4');
my $results_file = "$FindBin::RealBin/results/last_data_paths.json";

GetOptions(\%option, qw(size=i runs=i minutes=f parts=s segments=i set=s@ peer=s smoke report-only help), 'results=s' => \$results_file) or die "$usage\n";
if ($option{help}) { print $usage; exit 0; }
$results_file = File::Spec->rel2abs($results_file);
chdir "$FindBin::RealBin/.." or die "could not change directory: $!\n";
STDOUT->autoflush(1);

my $ROUND_TRIP_MS = 30;
my $PEER_PORT = 5544;
my %is_wanted = map { $_ => 1 } split /,/, $option{parts};
my ($results, $cluster, $primary, $n_cores, @own_periods);

# --- results ---

sub note_result
{
	my ($row, $who, $value) = @_;

	push @{ $results->{rows}{$row}{$who} }, 0 + sprintf '%.2f', $value;
	printf "%s %s, %s: %.2f\n", POSIX::strftime('%H:%M:%S', localtime), $row, $who, $value;
	open(my $file, '>', $results_file) or die "could not write $results_file: $!\n";
	print {$file} JSON::PP->new->canonical->pretty->encode($results);
	return close $file;
}

sub spread
{
	my ($values) = @_;

	return sprintf('%.1f', median(@$values)) . (@$values > 1 ? sprintf(' (%.1f to %.1f)', min(@$values), max(@$values)) : '');
}

sub report
{
	for my $columns ([ 'patroni_bgw', 'by hand' ], [ 'patroni_bgw', 'without backup.parallel' ], [ 'all data', 'a tenth' ], [ 'during a backup', 'before it' ])
	{
		print "\n| | $columns->[0] | $columns->[1] | ratio | runs |\n|---|--:|--:|--:|--:|\n";
		for my $row (sort grep { !/^at a tenth/ } keys %{ $results->{rows} })
		{
			my ($one, $other) = @{ $results->{rows}{$row} }{@$columns};

			printf "| %s | %s | %s | %.2f | %d |\n", $row, spread($one), spread($other), median(@$one) / median(@$other), min(0 + @$one, 0 + @$other) if $one && $other;
		}
	}
	print "\n| | patroni_bgw | runs |\n|---|--:|--:|\n";
	for my $row (sort grep { !/^at a tenth/ && join(',', keys %{ $results->{rows}{$_} }) eq 'patroni_bgw' } keys %{ $results->{rows} })
	{
		my $values = $results->{rows}{$row}{patroni_bgw};

		printf "| %s | %s | %d |\n", $row, spread($values), 0 + @$values;
	}
	return;
}

# --- commands ---

sub on { my ($node, @command) = @_; return ($cluster->in_namespace($node->{name}), PatroniCluster::as_user(), @command); }

sub run
{
	my (@command) = @_;
	my ($status, $out, $err) = PatroniCluster::run_command(\@command, timeout => 3600);

	die "@command: exit code $status\n$out\n$err\n" if $status != 0;
	return $out;
}

sub ctl_words { my ($node, @words) = @_; return ($cluster->in_namespace($node->{name}), 'patroni_ctl', '-c', $node->{yaml}, @words); }
sub ctl { my (@arguments) = @_; return run(ctl_words(@arguments)); }
sub start { my (@command) = @_; return PatroniCluster::spawn(\@command, "$ENV{TESTLOGDIR}/commands.log"); }
sub finish { my ($pid) = @_; return waitpid($pid, 0) == $pid && $? == 0 || die "a command has failed: see $ENV{TESTLOGDIR}/commands.log\n"; }
sub await { my ($what, $check) = @_; return $cluster->wait_for($what, $check, every_ms => 50); }

sub pgbackrest_words { my ($node) = @_; return ('pgbackrest', "--config=$node->{directory}/pgbackrest-demo-5432/pgbackrest.conf", '--stanza=demo'); }
sub pgbackrest { my ($node, @words) = @_; return on($node, pgbackrest_words($node), @words); }
sub backups { my ($node) = @_; return @{ JSON::PP::decode_json(run(pgbackrest($node, qw(--output=json info))))->[0]{backup} }; }

sub n_waiting { my ($node) = @_; return scalar(my @files = glob "$node->{data_directory}/pg_wal/archive_status/*.ready"); }

sub commits { my ($node) = @_; return ($node->try_sql('INSERT INTO marks VALUES (0)', timeout => 10))[0] == 0; }
sub n_streaming { my ($node) = @_; return ($node->try_sql("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", timeout => 10))[1] || 0; }
sub streams { my ($node) = @_; return ($node->try_sql('SELECT status FROM pg_stat_wal_receiver', timeout => 10))[1] eq 'streaming'; }
sub standbys { return grep { $_ != $primary } $cluster->nodes; }
sub processes_of { my ($prefix) = @_; return grep { index(readlink("$_/exe") // '', $prefix) == 0 } glob '/proc/[0-9]*'; }

# Returns the time.
sub empty_page_cache
{
	run('sync', '-f', $cluster->{base});
	run(qw(sysctl -q vm.drop_caches=1));
	return time;
}

sub await_replay
{
	my $lsn = $primary->sql('SELECT pg_current_wal_flush_lsn()');

	return await('the standbys have replayed all WAL', sub { all { streams($_) && ($_->try_sql("SELECT pg_last_wal_replay_lsn() >= '$lsn'"))[1] eq 't' } standbys() });
}

# No run pays for what an earlier one has left to do, or finds in memory what that has read.  Returns the time.
sub quiet
{
	my $busy_at = time;

	await_replay();
	await('WAL is archived, and no backup has run for a second', sub {
		$busy_at = time if grep { PatroniCluster::slurp("$_/cmdline") =~ /__take/ } processes_of("$stage/bin/patroni_ctl");
		return time > $busy_at + 1 && !n_waiting($primary) && $primary->sql('SELECT count(*) FROM patroni.backup');
	});
	$_->sql('CHECKPOINT') for $primary, standbys();
	return empty_page_cache();
}

# $repository is a function of the cluster.
sub create_cluster
{
	my ($name, $repository) = @_;

	$cluster = setup_cluster($name, options => sub { ('--backup-repository', $repository->($_[0]{cluster})) },
		edit => sub { s/local all all peer/local all all trust/; adapt_to_tests() if $option{smoke}; });
	$_->start for $cluster->nodes;
	$primary = await('two standbys stream', sub { first { n_streaming($_) == 2 } $cluster->nodes });
	ctl($primary, qw(edit-config --force --set), $_) for @{ $option{set} };
	quiet();
	return;
}

# About 200 bytes for each row and its index entry.
sub fill_sql
{
	my ($table, $mb) = @_;

	return "CREATE TABLE $table (id bigint PRIMARY KEY, customer int, at timestamptz, amount numeric, token text, note text);
		INSERT INTO $table SELECT i, random() * 1e6, now() + i * interval '1 s', round(random()::numeric * 1000, 2), md5(random()::text),
			'order ' || i || ' was shipped to warehouse ' || i % 97 || ', and awaits the confirmation of the customer'
		FROM generate_series(1, ($mb * 5300)::int) i;";
}

# --- memory ---

# Prints the private memory of the nodes' supervisors, workers, stores and patroni_ctl, four times a second.
sub sample_memory
{
	STDOUT->autoflush(1);
	while (sleep 0.25)
	{
		my @own = (processes_of("$stage/bin/patroni_"), grep { PatroniCluster::slurp("$_/cmdline") =~ /^postgres: .*patroni/ } processes_of("$stage/pg/"));

		printf "%.2f %d\n", time, sum0(map { PatroniCluster::slurp("$_/status") =~ /^RssAnon:\s*(\d+)/m } @own);
	}
	return;
}

sub start_sampler
{
	$sampler = fork // die "could not fork: $!\n";
	return if $sampler;
	local @SIG{qw(TERM INT HUP)} = ('DEFAULT') x 3;
	sample_memory() if open(STDOUT, '>', "$ENV{TESTLOGDIR}/memory");
	return POSIX::_exit(1);
}

sub note_own
{
	my ($row, $since) = @_;

	push @own_periods, [ $since, time ];
	return note_result($row, 'patroni_bgw', time - $since);
}

sub peak_mb
{
	my %samples = PatroniCluster::slurp("$ENV{TESTLOGDIR}/memory") =~ /^(\S+) (\d+)$/mg;
	my @periods = splice @own_periods;

	return max(map { $samples{$_} } map { my ($from, $to) = @$_; grep { $_ >= $from && $_ <= $to } keys %samples } @periods) / 1024;
}

# --- servers by hand ---

sub peer_directory { my ($node) = @_; return "$node->{directory}/peer"; }

# As a node, for try_sql().
sub peer_of { my ($node) = @_; return bless { %$node, port => $PEER_PORT }, ref $node; }

sub start_peer
{
	my ($node, $settings) = @_;
	my $directory = peer_directory($node);

	PatroniCluster::spew("$directory/postgresql.conf", "listen_addresses = ''\nport = $PEER_PORT\nunix_socket_directories = '$node->{directory}'\n"
		  . $cluster->{peer_settings} . $settings);
	PatroniCluster::spew("$directory/pg_hba.conf", "local all all trust\nlocal replication all trust\n");
	return $cluster->run_beside("peer-$node->{name}", [ 'postgres', '-D', $directory ], in => $node->{name});
}

sub remove_peers
{
	my (@nodes) = @_;

	$cluster->stop_beside("peer-$_->{name}", 'QUIT') for @nodes;
	return remove_tree(map { (peer_directory($_), "$_->{directory}/peer-spool") } @nodes);
}

# A standby gets all WAL from its primary, because the archive goes on with the cluster's.
sub peer_restore
{
	my ($node, $label, $type) = @_;
	my @options = ('--pg1-path=' . peer_directory($node), "--process-max=$n_cores", map { "--$_-path=$node->{directory}/peer-spool" } qw(spool lock));
	my $fetch = $type eq 'standby' ? 'false' : join ' ', pgbackrest_words($node), @options, '--archive-async archive-get %f %p';

	return start(pgbackrest($node, @options, "--set=$label", "--type=$type", "--recovery-option=restore_command=$fetch", 'restore'));
}

sub check_mark
{
	my ($node, $mark) = @_;

	return $node->sql('SELECT max(id) FROM marks') == $mark || die "$node->{name} lacks the last commit\n";
}

# --- the rows ---

# Returns the label of the backup by hand.  Ours is the newer one, so our commands choose it.
sub measure_backup
{
	my ($prefix) = @_;
	my @by_hand = pgbackrest($primary, "--pg1-socket-path=$primary->{directory}", "--process-max=$n_cores", qw(--type=full backup));
	my $since = quiet();

	run(@by_hand);
	note_result("${prefix}full backup, against the tool with our compression, s", 'by hand', time - $since);
	my @old = map { $_->{label} } backups($primary);

	$since = quiet();
	run(@by_hand, split ' ', $option{peer});
	note_result("${prefix}full backup, s", 'by hand', time - $since);
	run(pgbackrest($primary, "--set=$_", 'expire')) for reverse @old;
	$since = quiet();
	ctl($primary, qw(backup now --full));
	note_own("${prefix}full backup$_, s", $since) for '', ', against the tool with our compression';
	my @new = backups($primary);

	die "there are not two new backups\n" if @new != 2;
	note_result("${prefix}full backup, MB in the repository", $_ ? 'patroni_bgw' : 'by hand', $new[$_]{info}{repository}{size} / 2**20) for 0, 1;
	return $new[0]{label};
}

sub measure_copy
{
	my ($node, $prefix, $label, $mark) = @_;
	my $since = quiet();

	finish(peer_restore($node, $label, 'default'));
	start_peer($node, "fsync = off\n");
	await('the copy by hand has recovered', sub { (peer_of($node)->try_sql('SELECT pg_is_in_recovery()'))[1] eq 'f' });
	note_result("${prefix}private copy, s", 'by hand', time - $since);
	check_mark(peer_of($node), $mark);
	remove_peers($node);
	$since = quiet();
	my ($host) = ctl($node, qw(copy create --latest)) =~ /psql -h (\S+)/ or die "the copy has no address\n";

	note_own("${prefix}private copy, s", $since);
	check_mark(bless({ %$node, sockets => $host }, ref $node), $mark);
	return ctl($node, qw(copy remove past --force));
}

sub measure_clone
{
	my ($node, $prefix) = @_;
	my $conninfo = $node->sql('SHOW primary_conninfo') . ' application_name=peer';
	my $since = quiet();

	run(on($node, qw(pg_basebackup --checkpoint=fast --no-manifest -d), $conninfo, '-D', peer_directory($node)));
	PatroniCluster::spew(peer_directory($node) . '/standby.signal', '');
	start_peer($node, 'primary_conninfo = ' . PatroniCluster::sql_literal($conninfo) . "\n");
	await('the clone by hand streams', sub { streams(peer_of($node)) });
	my $by_hand = time - $since;

	note_result("${prefix}clone of $_, s", 'by hand', $by_hand) for 'a new member', 'a member by reinit';
	remove_peers($node);

	my $started_sql = 'SELECT pg_postmaster_start_time()';
	my $started = $node->sql($started_sql);

	$since = quiet();
	ctl($node, qw(reinit --force --from-leader demo), $node->{host});
	await('the member streams again', sub { streams($node) && ($node->try_sql($started_sql))[1] !~ /^(?:\Q$started\E)?$/ });
	note_own("${prefix}clone of a member by reinit, s", $since);

	quiet();
	$node->stop;
	remove_tree($node->{data_directory});
	my $offset = $node->log_size;

	$since = empty_page_cache();
	$node->start;
	await('the new member streams', sub { streams($node) });
	note_own("${prefix}clone of a new member, s", $since);
	return $node->log_text($offset) =~ /cloning backup \S+ from the repository/ || die "the member was not cloned from the repository\n";
}

sub measure_restore
{
	my ($prefix, $label, $mark) = @_;
	my @standbys = standbys();
	my $since = quiet();

	finish(peer_restore($primary, $label, 'default'));
	start_peer($primary, "wal_keep_size = 1TB\n");
	await('the server by hand commits', sub { commits(peer_of($primary)) });
	note_result("${prefix}restore until the first write, s", 'by hand', time - $since);
	my %fetches = map { $_->{name} => peer_restore($_, $label, 'standby') } @standbys;

	for my $node (@standbys)
	{
		finish($fetches{ $node->{name} });
		start_peer($node, "primary_conninfo = 'host=$primary->{directory} port=$PEER_PORT user=postgres'\n");
	}
	await('the standbys by hand stream', sub { n_streaming(peer_of($primary)) == 2 });
	note_result("${prefix}restore until all members stream, s", 'by hand', time - $since);
	check_mark(peer_of($_), $mark) for $primary, @standbys;
	remove_peers($primary, @standbys);

	my $timeline_sql = 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)';
	my $timeline = $primary->sql($timeline_sql);

	$since = quiet();
	my $command = start(ctl_words($primary, qw(restore --latest --force)));
	my $served_at = $since;

	await('the restored primary commits', sub {
		my $present = ($primary->try_sql($timeline_sql, timeout => 10))[1];

		$served_at = time if $present eq $timeline;
		return $present gt $timeline && commits($primary);
	});
	note_own("${prefix}restore until the first write, s", $since);
	note_result("${prefix}restore, time without a primary, s", 'patroni_bgw', time - $served_at);
	await('the standbys stream', sub { n_streaming($primary) == 2 && all { streams($_) } @standbys });
	note_own("${prefix}restore until all members stream, s", $since);
	finish($command);
	check_mark($_, $mark) for $primary, @standbys;
	return remove_tree(map { glob "$_->{directory}/*.before-restore-*" } $cluster->nodes);
}

# One run of each row.  The WAL after the backups is about a twentieth of the data.
sub measure_round
{
	my ($mb, $prefix) = @_;
	my ($standby) = standbys();
	my $label = measure_backup($prefix);
	my $mark = $primary->sql(fill_sql('recent', $mb / 28) . 'DROP TABLE recent; INSERT INTO marks SELECT max(id) + 1 FROM marks RETURNING id');

	$primary->sql('SELECT pg_switch_wal()');
	measure_copy($standby, $prefix, $label, $mark);
	measure_clone($standby, $prefix);
	measure_restore($prefix, $label, $mark);
	return note_result('peak memory, MB', $prefix ? 'a tenth' : 'all data', peak_mb());
}

# One backup as in a cluster from before that setting.
sub measure_serial
{
	ctl($primary, qw(edit-config --force --set backup.parallel=false));
	my $since = quiet();

	ctl($primary, qw(backup now --full));
	note_result('full backup, s', 'without backup.parallel', time - $since);
	note_result('full backup, MB in the repository', 'without backup.parallel', (backups($primary))[-1]{info}{repository}{size} / 2**20);
	return ctl($primary, qw(edit-config --force --set backup.parallel=true));
}

sub pgbench_words { return on($primary, 'pgbench', '-h', $primary->{directory}, qw(-U postgres)); }

# pgbench would end at a refused commit.
sub measure_lease
{
	my $state_sql = 'SELECT refused_commits, withheld_acks, generation, pg_postmaster_start_time() FROM patroni.lease';
	my $before = $primary->sql($state_sql);
	my $watch = sub {
		my ($when, $is_over) = @_;
		my $xid_sql = 'SELECT pg_snapshot_xmax(pg_current_snapshot())';
		my ($since, $xid, @remaining) = (time, $primary->sql($xid_sql));

		await("the end of the time $when", sub { push @remaining, $primary->sql('SELECT CASE WHEN is_open THEN remaining_ms ELSE 0 END FROM patroni.lease'); $is_over->() });
		note_result('pgbench, transactions/s', $when, ($primary->sql($xid_sql) - $xid) / (time - $since));
		note_result('least remaining lease, ms', $when, min(@remaining));
		return min(@remaining) > 0 || die "the lease has lapsed\n";
	};

	my $load = $cluster->run_beside(pgbench => [ pgbench_words(), qw(-n -N -c 8 -T 86400) ], as_root => 1);

	sleep 2;
	my $until = time + 8;

	$watch->('before it', sub { time > $until });
	my $since = time;
	my $backup = start(ctl_words($primary, qw(backup now --full)));

	$watch->('during a backup', sub { !PatroniCluster::is_alive($backup) });
	finish($backup);
	note_result('full backup under pgbench, s', 'patroni_bgw', time - $since);
	die "pgbench has lost a client\n" if !PatroniCluster::is_alive($load) || PatroniCluster::slurp($cluster->log_beside('pgbench')) =~ /error|abort/;
	$cluster->stop_beside('pgbench');
	return $primary->sql($state_sql) eq $before || die "the primary was fenced or restarted\n";
}

# The data is ten databases with the same files, which needs no WAL.
sub measure_data
{
	my $tenth = $option{size} / 10;

	create_cluster('data', sub { PatroniCluster::make_directory("$_[0]{base}/repository") });
	$cluster->{peer_settings} = $primary->sql("SELECT format('%s = %L', name, current_setting(name)) FROM pg_settings WHERE name IN ('shared_buffers', 'wal_level',
		'max_connections', 'max_wal_senders', 'max_worker_processes', 'max_prepared_transactions', 'max_locks_per_transaction', 'wal_log_hints')") . "\nrecovery_init_sync_method = syncfs\n";
	$primary->sql('CREATE DATABASE part1; CREATE TABLE marks AS SELECT 0 AS id');
	$primary->sql(join('', map { fill_sql("orders$_", $tenth / 4) } 1 .. 4) . 'VACUUM (FREEZE, ANALYZE)', database => 'part1');
	start_sampler();
	measure_round($tenth, 'at a tenth: ') if $is_wanted{memory};
	return if !grep { $is_wanted{$_} } qw(lease serial data);
	$primary->sql("CREATE DATABASE part$_ TEMPLATE part1 STRATEGY FILE_COPY") for 2 .. 10;
	$results->{data_mb} = int($primary->sql('SELECT sum(pg_database_size(oid)) FROM pg_database') / 2**20);
	run(pgbench_words(), qw(-i -q -s 4));
	quiet();
	my $begin = time;

	measure_lease() if $is_wanted{lease};
	measure_serial() if $is_wanted{serial};
	for (1 .. ($is_wanted{data} ? $option{runs} : 0))
	{
		last if $option{minutes} && time > $begin + 60 * $option{minutes};
		measure_round($option{size}, '');
	}
	return;
}

sub set_archive_command
{
	my ($command) = @_;

	return $primary->sql('ALTER SYSTEM ' . (defined $command ? "SET archive_command = '$command'" : 'RESET archive_command') . '; SELECT pg_reload_conf()');
}

# The MB/s at which the server's archiver clears a backlog.  An empty archive_command lets that build up.
sub measure_backlog
{
	my ($command) = @_;

	quiet();
	set_archive_command('');
	await('archiving is suspended', sub { $primary->sql('SHOW archive_command') eq '' });
	$primary->sql('CREATE TABLE backlog AS TABLE orders; DROP TABLE backlog') while n_waiting($primary) < $option{segments};
	await_replay();
	$primary->sql('CHECKPOINT');
	run('sync', '-f', $cluster->{base});
	my @segments = map { /(\w{24})[.]ready$/ } glob "$primary->{data_directory}/pg_wal/archive_status/*";
	my $since = time;

	set_archive_command($command);
	sleep 0.02 while -e "$primary->{data_directory}/pg_wal/archive_status/$segments[-1].ready" && time < $since + $PatroniCluster::default_timeout;
	my $rate = 16 * @segments / (time - $since);
	my $listing = run(pgbackrest($primary, qw(--recurse repo-ls archive)));

	die "a segment is not in the archive\n" if !all { $listing =~ /$_-/ } @segments;
	return $rate;
}

sub measure_archiving
{
	local @ENV{qw(AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY)} = qw(bench secret-of-the-bench);
	create_cluster('archive', sub {
		my ($new) = @_;
		my $s3 = S3Server->start($new, $ENV{AWS_ACCESS_KEY_ID} => $ENV{AWS_SECRET_ACCESS_KEY});
		my $distant = "$new->{subnet}.0.1:" . PatroniCluster::free_port();

		$new->run_beside(delay => [ 'perl', "$stage/src/bench/delay_proxy.pl", $distant, $s3->{endpoint}, $ROUND_TRIP_MS ]);
		return 's3://backups/demo?region=us-east-1&' . $s3->parameters =~ s/\Q$s3->{endpoint}\E/$distant/r;
	});
	my $by_hand = join ' ', pgbackrest_words($primary), "$option{peer} archive-push %p";
	my @rows = map { "archiving to S3 behind $ROUND_TRIP_MS ms$_, MB/s" } '', ', against the synchronous tool';

	$primary->sql(fill_sql('orders', 64));
	for (1 .. $option{runs})
	{
		note_result($rows[0], 'by hand', measure_backlog("$by_hand --archive-async --process-max=8 --spool-path=$primary->{directory}/peer-spool"));
		note_result($rows[1], 'by hand', measure_backlog($by_hand));
		my $rate = measure_backlog(undef);

		note_result($_, 'patroni_bgw', $rate) for @rows;
	}
	return;
}

# --- a private server with our libraries ---

if ($option{'report-only'})
{
	$results = JSON::PP::decode_json(PatroniCluster::slurp($results_file));
	report();
	exit 0;
}
die "the nodes need network namespaces, and so root\n" if !PatroniCluster::can_cut_networks();
$stage = run('scripts/stage.sh');
if ($is_wanted{archive})
{
	run(qw(env BUILD=build/s3 scripts/test-store.sh weed seaweedfs));
	run('cp', 'build/s3/stores/weed', "$stage/bin");
}
local %ENV = map { split /=/, $_, 2 } split /\0/, run('sh', '-c', ". $stage/env; env -0");
local $ENV{PATRONI_TEST_KEEP_LOGS} = 1;
local $ENV{TESTLOGDIR} = PatroniCluster::make_directory("/tmp/patroni_bench_log.$$");
$PatroniCluster::default_timeout = 120 + $option{size} / 10;
PatroniCluster::allow_priority();
$n_cores = run('nproc');
$results = { options => \%option, processors => 0 + $n_cores, commit => run(qw(git describe --always --dirty --exclude=*)),
	versions => [ map { run(@$_) } [qw(postgres --version)], [qw(pgbackrest version)] ], rows => {} };
print "The logs are in $ENV{TESTLOGDIR}.\n";
measure_data() if grep { $_ ne 'archive' } keys %is_wanted;
$cluster->clean_up if $cluster;
delete $cluster->{namespaces};
measure_archiving() if $is_wanted{archive};
report();
