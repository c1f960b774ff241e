# A rolling restart stops at the first failure and can be canceled; a stopped cluster starts with the
# same primary; the candidate of a switchover loads the primary's shared buffers first.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('operations', commands => { timeout => 300 },
	dcs => { ttl => 60, loop_wait => 1, retry_timeout => 15, switchover_warmup_timeout => 120 },
	parameters => { autovacuum => 'off', shared_buffers => '32MB' },
	config => sub { $_[1]{restapi}{authentication} = { username => 'admin', password => 'secret' } });
my $scope = $cluster->{scope};

$cluster->start;
$cluster->create_writes_table;
$cluster->wait_until_published;
my $leader = $cluster->wait_for_leader;
my ($one, $two) = sort { $a->{name} cmp $b->{name} } $cluster->standbys;

$leader->sql('CREATE EXTENSION IF NOT EXISTS patroni_bgw; CREATE DATABASE app');
$leader->sql(<<'END', database => 'app');
CREATE EXTENSION pg_buffercache;
CREATE TABLE hot AS SELECT n, repeat('x', 500) AS filler FROM generate_series(1, 10000) AS n;
CREATE TABLE cold AS TABLE hot;
CREATE UNLOGGED TABLE unlogged AS SELECT 1 AS n;
VACUUM FREEZE hot, cold;
END
$cluster->wait_until_replayed;

sub call
{
	my ($method, $path, $body) = @_;
	my $answer = $one->rest($path, method => $method, body => $body, auth => 'admin:secret', timeout => 60);

	return "$answer->{status} $answer->{content}";
}

sub start_times { my (@nodes) = @_; return join ' ', map { $_->started_at } @nodes; }

# --- requests that change nothing ---

like($cluster->ctl('restart', $scope, 'node1', '--rolling'), qr/^2 .*cannot be used with member names/s, 'a rolling restart is of all members');
like($cluster->ctl('restart', $scope, '--rolling', '--timeout', 'soon'), qr/^2 .*Invalid value for '--timeout'/s, 'a timeout is a time');
like($cluster->ctl('restart', $scope, '--rolling', '--cancel'), qr/^1 .*no rolling restart is in progress/s, 'there is nothing to cancel');
like($cluster->ctl('start-cluster'), qr/^1 .*The cluster is not stopped/s, 'a cluster that runs is not started');
like(call('POST', '/rolling_restart', { pending => 'yes' }), qr/^400 .*not a Boolean/, 'REST checks the arguments');
like($cluster->ctl('restart', $scope, '--rolling', '--pending', '--force'), qr/^0 .*Success: no member has a pending restart/s,
	'--pending restarts only members that need it');

# --- a member that does not start again ---

my $before = start_times($leader, $two);
my $auto_conf = "$one->{data_directory}/postgresql.auto.conf";
my $good_conf = PatroniCluster::slurp($auto_conf);

PatroniCluster::spew($auto_conf, "$good_conf\nwork_mem = 'plenty'\n");
like($cluster->ctl('restart', $scope, '--rolling', '--force'),
	qr/^1 .*The rolling restart failed: could not restart "$one->{name}": PostgreSQL does not start/s,
	'a member that does not start ends the rolling restart, with the reason');
PatroniCluster::spew($auto_conf, $good_conf);
$cluster->wait_until_streaming;

# --- the leader's supervisor is away: another one takes over, and restarts nothing ---

$cluster->wait_for('the member has seen the failure', sub { ($one->rest('/rolling_restart', auth => 'admin:secret')->{json}{state} // '') eq 'failed' });
kill 'QUIT', $leader->{supervisor_pid};
$leader->wait_for_exit;
is(call('POST', '/rolling_restart'), '202 rolling restart accepted', 'REST begins a rolling restart');
$cluster->is_soon(sub { $cluster->operation->{message} }, qq(waiting for "$leader->{name}" to respond), 'it says what it waits for');
like(call('POST', '/stop_cluster'), qr/^409 .*A rolling restart is in progress/, 'a second operation is refused');
$two->wait_for_sql(q{SELECT state = 'running' AND message LIKE '%to respond' FROM patroni.rolling});
is($two->sql('SELECT patroni.cancel_rolling_restart()'), 'canceled', 'SQL cancels it');
$cluster->is_soon(sub { $one->rest('/rolling_restart', auth => 'admin:secret')->{json}{state} }, 'canceled', 'REST shows that');
$leader->start;
is(start_times($leader, $two), $before, 'neither operation has restarted the other members');

# --- stop and start, with new supervisors in between ---

# the standbys' next start then replays nothing of the tables
$leader->sql('CHECKPOINT');
$cluster->wait_until_replayed;
my $timeline = $leader->sql('SELECT timeline_id FROM pg_control_checkpoint()');
my $writer = $cluster->writer(interval_ms => 20);
my %offset = map { $_ => $_->log_size } $cluster->nodes;

like($cluster->ctl('stop-cluster', '--force'), qr/^0 .*Step 2 done: stop $leader->{name}\n.*Success: PostgreSQL is stopped on all members/s,
	'stop-cluster stops the primary first');
my %control = map { $_ => (PatroniCluster::run_command([ 'pg_controldata', $_->{data_directory} ]))[1] } $cluster->nodes;
like($control{$leader}, qr/cluster state: +shut down$/m, 'the primary is shut down cleanly');
like($control{$_}, qr/cluster state: +shut down in recovery$/m, "so is $_->{name}") for $one, $two;
like($cluster->ctl('stop-cluster', '--force'), qr/^0 /, 'the command can be repeated');
like($cluster->ctl('restart', $scope, '--rolling', '--force'), qr/^1 .*The cluster is paused/s, 'a stopped cluster is not restarted');

$_->stop for $cluster->nodes;
$_->start for $one, $two, $leader;
$cluster->wait_for("$_->{name} is back", sub { ($_->rest('/patroni')->{json}{state} // '') eq 'stopped' && $cluster->key("members/$_->{name}") })
  for $cluster->nodes;

my $leader_conf = "$leader->{data_directory}/postgresql.auto.conf";

$good_conf = PatroniCluster::slurp($leader_conf);
PatroniCluster::spew($leader_conf, "$good_conf\nwork_mem = 'plenty'\n");
like($cluster->ctl('start-cluster'), qr/^1 .*could not start "$leader->{name}": PostgreSQL does not start/s,
	'start-cluster fails if the primary does not start, and can then be repeated');
PatroniCluster::spew($leader_conf, $good_conf);
like($cluster->ctl('start-cluster'), qr/^0 .*Step 1 done: start $leader->{name}\n.*Step 4 done: resume\n(?:  waiting [^\n]*\n)?Success/s,
	'start-cluster starts the primary first, and resumes the cluster');
is($cluster->wait_for_leader, $leader, 'the same member is the primary');
is($leader->sql('SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)::int'), $timeline, 'on the same timeline');
unlike(join('', map { $_->log_text($offset{$_}) } $cluster->nodes), qr/pg_rewind|received promote request/, 'nothing was promoted or rewound');
$writer->wait_for_more(5);
$writer->stop;
is($cluster->lost_writes, 0, 'no acknowledged write is lost');

# --- the warm-up; all servers have just been started ---

sub cached_blocks
{
	my ($node, $table) = @_;

	return $node->sql("SELECT count(*) FROM pg_buffercache WHERE relfilenode = pg_relation_filenode('$table') AND relforknumber = 0",
		database => 'app');
}

$leader->sql('SELECT count(*) FROM hot; DELETE FROM unlogged', database => 'app');

# since PostgreSQL 16, a bulk insert can leave empty blocks at the end of a table, which no standby has
my $n_blocks = $one->sql("SELECT pg_relation_size('hot') / 8192", database => 'app');
cmp_ok($n_blocks, '>', 600, 'the candidate has replayed the table');
is(cached_blocks($leader, 'hot'), $leader->sql("SELECT pg_relation_size('hot') / 8192", database => 'app'),
	'the primary has a table in its shared buffers');
is(cached_blocks($one, 'hot'), 0, 'the candidate has not');
$cluster->switch_to($one);
is(cached_blocks($one, 'hot'), $n_blocks, 'after the switchover it has');
is(cached_blocks($one, 'cold'), 0, 'but not a table that the primary had not read');
is(cached_blocks($two, 'hot'), 0, 'the other standby has loaded nothing');

# a reader is terminated if the leader refuses the first request for the switchover
my $log = $one->log_text($offset{$one});
is(scalar(() = $log =~ /skipping the warm-up|"patroni warm-up reader".*exit code/g),
	scalar(() = $log =~ /terminating background worker "patroni warm-up reader"/g), 'no process of the warm-up has failed');
$cluster->wait_until_streaming;

$cluster->edit_config({ switchover_warmup_timeout => 2 });
$one->sql('ALTER ROLE rewinder CONNECTION LIMIT 0');
$one->wait_for_sql("SELECT patroni.config() ->> 'switchover_warmup_timeout' = '2'");
$cluster->switch_to($two);
is(cached_blocks($two, 'hot'), 0, 'a switchover goes on if the warm-up fails');

$two->sql('ALTER ROLE rewinder CONNECTION LIMIT -1');
like($cluster->ctl('stop-cluster', '--force'), qr/^0 /, 'the cluster is stopped once more');
like($cluster->ctl('resume'), qr/^0 .*Success.*another one may become the primary/s, 'resume warns that it differs from start-cluster');
is($cluster->settle->sql('SELECT pg_is_in_recovery()'), 'f', 'and starts the cluster');

done_testing();
