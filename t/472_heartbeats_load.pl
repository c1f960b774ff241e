# run as root
# A cluster from "patroni_ctl setup" uses heartbeats, and trouble in the DCS or a heavy load causes neither a refused
# commit nor a promotion.
#
# With PATRONI_TEST_LONG=1 all cases run at setup's timeouts, for about twelve minutes; CASES='disks latency' selects some.
# Otherwise only the election runs, with timeouts for a busy machine.

use strict;
use warnings;

use List::Util qw(max);
use PatroniCluster;
use SetupCluster qw(setup_cluster etcd_pids etcd_leader);
use SlowNetwork;
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';

my $is_long = $ENV{PATRONI_TEST_LONG};
my $cluster = setup_cluster('load', peer => 1, disk_mb => $is_long ? 2048 : 0);
my @nodes = $cluster->nodes;
my ($primary, @standbys, @cgroups);

# The key "voters", as the member's own etcd has it.
sub voters
{
	my ($node) = @_;
	my $keys = "$node->{directory}/store";
	my (undef, $out) = PatroniCluster::run_command([ qw(curl -s --noproxy * --max-time 5 --cacert), "$keys/ca.crt", '--cert', "$keys/node.crt", '--key', "$keys/node.key",
			'-d', '{"key":"' . MIME::Base64::encode_base64('/service/demo/voters', '') . '"}', "https://$node->{host}:2389/v3/kv/range" ]);

	return $out =~ /"value":"(.*?)"/ ? JSON::PP::decode_json(MIME::Base64::decode_base64($1)) : { state => 'absent' };
}

# Wait until heartbeats are in effect among three members that replicate, and find out their roles.
sub settle
{
	my ($timeout_ms) = @_;

	return $cluster->wait_for("three voters with a timeout of $timeout_ms ms", sub {
		my $key = voters($nodes[0]);

		return if $key->{state} ne 'active' || @{ $key->{voters} } != 3 || $key->{timeout_ms} != $timeout_ms;
		($primary) = grep { $_->{host} eq $key->{voters}[0]{name} } @nodes;
		@standbys = grep { $_ != $primary } @nodes;
		return $primary->sql_or_error(q{SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'}) eq '2';
	}, every_ms => 300, timeout => 240);
}

sub load_average { return (split / /, PatroniCluster::slurp('/proc/loadavg'))[0]; }

sub writer
{
	local @ENV{qw(PGPASSWORD PGSSLMODE PGSSLROOTCERT)} = ('secret', 'verify-full', "$primary->{directory}/main.ca.crt");

	return $cluster->writer(nodes => [$primary], user => 'app', interval_ms => 50, patience_ms => 0, connect_ms => 120_000);
}

# --- the cases; each has ended its fault when it returns, except the latency ---

sub election
{
	my $node = $cluster->wait_for("etcd's leader is not on the primary's host", sub { my $leader = etcd_leader($cluster); $leader != $primary && $leader });
	my @pids = etcd_pids($node->{supervisor_pid});

	kill 'STOP', @pids;
	$cluster->wait_for('another member of etcd leads', sub { $primary->ctl('store') =~ /\| leader/ });

	my $offset = $node->log_size;

	kill 'KILL', @pids;
	etcd_leader($cluster);
	# on a busy machine, etcd may be back before the member has turned to another server
	$node->wait_for_log(qr/returning to the preferred server/, $offset) if $is_long;
	return;
}

sub outage
{
	my @pids = etcd_pids(map { $_->{supervisor_pid} } $primary, $standbys[0]);

	is(scalar @pids, 2, 'etcd runs on the other two hosts');
	kill 'STOP', @pids;
	$standbys[1]->kill9;
	sleep 120;
	$_->wait_for_more for grep { $_->{pid} } @{ $cluster->{writers} };
	kill 'KILL', @pids;
	$standbys[1]->start;
	return;
}

# Limit the writes of a node's processes to its disk.  The cgroup is removed at the end of the test.
sub limit_disk
{
	my ($node, $bytes_per_second) = @_;
	my $cgroup = "/sys/fs/cgroup/blkio/patroni_test.$$.$node->{name}";
	my (undef, $device) = PatroniCluster::run_command([ qw(mountpoint -d), $node->{directory} ]);

	push @cgroups, $cgroup if mkdir $cgroup;
	PatroniCluster::spew("$cgroup/blkio.throttle.write_bps_device", "$device $bytes_per_second");
	system("echo $_ 2>/dev/null > $cgroup/cgroup.procs") for map { $node->pids('all') } 1, 2;
	return;
}

sub disks
{
  SKIP:
	{
		skip 'the cgroup controller blkio is not mounted', 2 unless -w '/sys/fs/cgroup/blkio/tasks';
		limit_disk($_, 12_000_000) for @nodes;
		my $begin = time;
		my ($status, undef, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), qw(pgbench -i -q -s 20 -h), $primary->{directory}, 'postgres' ], timeout => 600);

		is($status, 0, 'pgbench -i succeeds') or diag($err);
		$_->sql_or_error('CHECKPOINT') for @nodes;
		cmp_ok(time - $begin, '>=', 20, 'and its 300 MB took as long as the limit requires');
		limit_disk($_, 0) for @nodes;
	}
	return;
}

# The load average follows with a time constant of one minute, so 24 processes raise it to 20 in two minutes.
sub load
{
	my @burners = map { "burner$_" } 1 .. 24;
	my $highest = 0;

	$cluster->run_beside($_, [ qw(sh -c), 'while :; do :; done' ]) for @burners;
	for (1 .. 120)
	{
		sleep 1;
		$highest = max($highest, load_average());
	}
	$cluster->stop_beside($_) for @burners;
	cmp_ok($highest, '>=', 20, 'the load average reached 20');
	return;
}

# Start pgbench on these nodes.
sub pgbench
{
	my ($script, $nodes, @options) = @_;
	local @ENV{qw(PGPASSWORD PGSSLMODE)} = qw(secret require);
	my $file = "$cluster->{base}/script.sql";

	PatroniCluster::spew($file, $script);
	$cluster->run_beside("pgbench-$_->{name}", [ qw(pgbench -n -T 600 -U app -f), $file, '-h', $_->{host}, @options, 'postgres' ]) for @$nodes;
	return;
}

sub backends
{
	local $ENV{PGOPTIONS} = '-c statement_timeout=125s';

	# They sleep first, or pgbench would get no CPU time to start the last ones.  A loop that takes snapshots would
	# keep commits from getting ProcArrayLock.
	pgbench(q{DO 'BEGIN PERFORM pg_sleep(5); LOOP END LOOP; END'}, [$primary], qw(-c 300));
	$cluster->wait_for('300 backends have begun', sub { $primary->sql_or_error(q{SELECT count(*) FROM pg_stat_activity WHERE query ^@ 'DO'}) eq '300' },
		every_ms => 1000);
	sleep 125;
	cmp_ok(load_average(), '>=', 200, 'the load average reached 200');
	$cluster->stop_beside("pgbench-$primary->{name}");
	my $from_us = PatroniCluster::now_us() - 90e6;

	ok(scalar(grep { $_->{sent_us} > $from_us && $_->{acked_us} < $from_us + 60e6 } $cluster->{writers}[-1]->acks), 'commits went on meanwhile');
	return;
}

# Clients that only connect, to PostgreSQL and to the REST API of every member.
sub handshakes
{
	my $sessions = q{SELECT sum(sessions) FROM pg_stat_database};
	my $before = $primary->sql_or_error($sessions);

	pgbench('SELECT', \@nodes, qw(-C -c 20 -j 20));
	$cluster->run_beside("wrk-$_->{name}", [ qw(wrk -t 2 -c 50 -d 600 -H), 'Connection: close', "https://$_->{host}:8008/liveness" ]) for @nodes;
	sleep 60;
	$cluster->stop_beside($_) for map { ("pgbench-$_->{name}", "wrk-$_->{name}") } @nodes;
	cmp_ok($primary->sql_or_error($sessions) - $before, '>=', 200, 'the clients have connected');
	return;
}

sub latency
{
  SKIP:
	{
		skip 'vde2 or nftables is not installed', 2 unless SlowNetwork::is_possible();
		$cluster->{etcd_hosts} = {};
		SlowNetwork::slow_down($cluster, latency_ms => 200, jitter_ms => 100, lost_percent => 5);
		cmp_ok(SlowNetwork::round_trip_ms($cluster, $primary, $standbys[0]), '>=', 200, 'the network is slow');
		sleep($ENV{SLOW_SECONDS} // 120);
		cmp_ok(SlowNetwork::lost_packets($cluster), '>', 0, 'and loses packets');
	}
	return;
}

my %cases = (election => \&election, outage => \&outage, disks => \&disks, load => \&load, latency => \&latency,
	backends => \&backends, handshakes => \&handshakes);

sub timeline { return $primary->sql_or_error('SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)'); }

# Two clients write during the case, and until the cluster has recovered from it.
sub run_case
{
	my ($name, $timeout_ms) = @_;
	my ($old, $timeline) = ($primary, timeline());
	my @writers = (writer(), writer());
	my $begin = time;

	$cases{$name}->();
	settle($timeout_ms);
	is("$primary->{name} " . timeline(), "$old->{name} $timeline", "$name: no member was promoted");
	$_->wait_for_more(3) for $primary == $old ? @writers : ();

	my @results = map { $_->stop } @writers;

	is(join(' ', map { $_->{why} } map { $_->errors } @writers), '', "$name: no commit was refused");
	measured(sprintf '%s: %d s, longest gap %d ms, load average %s', $name, time - $begin, max(map { $_->{longest_gap_ms} } @results), load_average());
	return;
}

for my $node ($is_long ? @nodes : ())
{
	my $yaml = PatroniCluster::slurp($node->{yaml});

	$yaml =~ s/^( {6}parameters:.*\n)/$1        max_connections: 350\n/m or BAIL_OUT('setup wrote no parameters for the cluster');
	PatroniCluster::spew($node->{yaml}, $yaml);
}
PatroniCluster::allow_priority() if $is_long;
$_->start for @nodes;
settle(2000);    # setup turns heartbeats on
is(PatroniCluster::slurp("/proc/$_/timerslack_ns"), "1000000\n", 'etcd runs with a timer slack of 1 ms') for etcd_pids($primary->{supervisor_pid});

my $timeout_ms = $is_long ? 2000 : 25_000;

$cluster->wait_for('the timeouts are raised', sub { $primary->ctl(qw(edit-config --force -s ttl=60 -s retry_timeout=10 -s heartbeat_timeout=25s)) =~ /^0 / })
  unless $is_long;
settle($timeout_ms);
$primary->sql(q{CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE TABLE writes (id bigint PRIMARY KEY, sent_us bigint); GRANT ALL ON writes TO app});
run_case($_, $timeout_ms) for !$is_long ? 'election' : split ' ', $ENV{CASES} // 'election outage disks load backends handshakes latency';

done_testing();

END
{
	local $? = 0;
	for my $cgroup (@cgroups)
	{
		system("echo $_ 2>/dev/null > $cgroup/../cgroup.procs") for map { split /\n/, PatroniCluster::slurp("$cgroup/cgroup.procs") } 1, 2;
		rmdir $cgroup;
	}
}
