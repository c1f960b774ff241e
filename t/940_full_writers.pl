# run as root
# A full volume stops whatever writes: logical decoding, functions, any kind of process, and subscriptions.  None of them loses a change,
# and what fits or only reads continues.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

my $cluster = SmallDisks::start('writers', members => 1, LONG_LEASE,
	parameters => { logical_decoding_work_mem => '64kB', max_prepared_transactions => 1, wal_retrieve_retry_interval => '500ms' });
my $node = $cluster->leader;
my $other = "$node->{directory}/small/other";
my $write = 'INSERT INTO filler DEFAULT VALUES';

sub spill_files { return scalar(() = glob "$node->{data_directory}/pg_replslot/feed/xid*"); }

sub kb_of { my (@command) = @_; return (PatroniCluster::run_command([ @command, "$node->{directory}/small" ]))[1] =~ /(\d+)/ && $1; }

sub take_all_but
{
	my ($kb) = @_;
	my $more = kb_of(qw(df -k --output=avail)) - $kb;

	return $more > 0 && PatroniCluster::run_command([ 'fallocate', '-l', (-s $other || 0) + 1024 * $more, $other ]);
}

# Another file takes all but the reserve and so many kilobytes.  With less than 1024, the volume is full.
sub leave
{
	my ($kb) = @_;

	take_all_but(20 * 1024);
	$cluster->wait_for('the reserve is allocated', sub { kb_of(qw(df -k --output=used)) - kb_of(qw(du -sk)) > 3000 }, every_ms => 200);
	return take_all_but($kb);
}

sub make_room
{
	unlink $other;
	return $cluster->wait_for('writes are accepted', sub { $node->error_of($write) eq '' }, every_ms => 200);
}

# The changes of a prepared transaction stay spilled.
$node->sql(<<'END');
CREATE TABLE loaded (i int);
SELECT pg_create_logical_replication_slot('feed', 'test_decoding');
BEGIN; INSERT INTO loaded SELECT generate_series(1, 40000); PREPARE TRANSACTION 'load';
END
my $end = $node->sql('SELECT pg_current_wal_flush_lsn()');

leave(9 * 1024);
$cluster->run_beside('consumer', [ qw(pg_recvlogical -d postgres -U postgres -S feed --start --no-loop -f /dev/null -h), $cluster->{sockets}, '-p', $node->{port} ]);
$node->wait_for_sql("SELECT sent_lsn >= '$end' FROM pg_stat_replication");
ok(spill_files(), 'a consumer spills changes that fit on a nearly full volume');
leave(768);
$node->wait_for_log(qr/to decode changes for slot "feed"/);
$node->wait_for_log(qr/canceling statement because a volume/);
$cluster->is_soon(\&spill_files, 0, 'when the volume is full, it is canceled, and its files are removed');
$cluster->stop_beside('consumer');
make_room();
$node->sql(q{COMMIT PREPARED 'load'});
is($node->sql(q{SELECT count(*) FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data ~ 'loaded: INSERT'}), 40_000, 'the slot has lost no change');

# The server subscribes to another of its databases.
$node->sql(q{SELECT pg_drop_replication_slot('feed'); CREATE DATABASE source STRATEGY file_copy; CREATE TABLE applied (i int)});
$node->sql(q{CREATE TABLE applied (i int); CREATE PUBLICATION pub FOR TABLE applied; SELECT pg_create_logical_replication_slot('sub', 'pgoutput')}, database => 'source');
$node->sql(<<"END");
CREATE SUBSCRIPTION sub CONNECTION 'host=$cluster->{sockets} port=$node->{port} user=postgres dbname=source' PUBLICATION pub
  WITH (create_slot = off, copy_data = off, disable_on_error);
SELECT lo_from_bytea(i, 'kept') FROM generate_series(1, 30) AS i;
CHECKPOINT;
END
$node->wait_for_sql(q{SELECT active FROM pg_replication_slots WHERE slot_name = 'sub'});

# At this limit the volume counts as full, and stays so when a checkpoint frees a segment.
$cluster->edit_config({ disk => { discard_unarchived_wal_and_slots => JSON::PP::false, max_retained_wal => '1MB' } });
SmallDisks::stop_archive($cluster);
SmallDisks::write_wal($node, 24);
$node->wait_for_finding('disk_full');
like($node->wait_for_finding('wal_limit_raised'), qr/20 MB/, 'a limit that is not used as written is reported');
$node->sql('SET patroni.ignore_disk_full = on; INSERT INTO applied VALUES (1)', database => 'source');
$node->wait_for_log(qr/cannot apply the publisher's changes: a volume/, $node->log_size);
is($node->sql('SELECT count(*) FROM applied'), 0, 'a subscription waits on a full volume');

# Each attempt has a session of its own.
my $bytes = q{(SELECT string_agg(sha256(int4send(i)), '') FROM generate_series(1, 1000) AS i)};

PatroniCluster::spew("$cluster->{base}/upload", pack 'N*', map { rand 2**32 } 1 .. 8000);
for my $sql ("\\lo_import $cluster->{base}/upload", "SELECT lo_put(30, 0, $bytes)", "BEGIN; SELECT lo_from_bytea(0, $bytes); ROLLBACK",
	"SELECT pg_logical_emit_message(false, 'outbox', repeat('x', 9000));" x 4)
{
	$node->error_of($sql);
	like($node->error_of($sql), qr/53100: cannot write/, 'rejected once it is known to write: ' . substr $sql, 0, 30);
}
is($node->error_of(q{SELECT set_config('a.b', 'c', false), count(*) FROM loaded WHERE ctid < '(9,0)';} x 3), '', 'a query that logs hint bits is accepted');
is($node->sql(q{SELECT encode(lo_get(1) || loread(lo_open(2, 262144), 9), 'escape')}), 'keptkept', 'large objects can be read');
is($node->error_of(join '', map { "CHECKPOINT; SELECT lo_unlink($_);" } 1 .. 8), '', '... and removed');
ok($node->findings->{disk_full}, 'the volume was full all the time');

SmallDisks::start_archive($cluster);
$cluster->edit_config({ disk => undef });
make_room();
is($node->error_of("SELECT lo_put(30, 0, $bytes)"), '', 'with space, the function is accepted again');
$cluster->is_soon(sub { $node->sql('SELECT count(*) FROM applied') }, 1, '... and the subscription continues, despite disable_on_error');

# Like a background worker, this process is no ordinary backend.
$node->sql(q{DROP SUBSCRIPTION sub; CREATE UNLOGGED TABLE staging (x text); ALTER TABLE staging ALTER x SET STORAGE EXTERNAL});
leave(2048);
like(($node->try_sql(q{INSERT INTO staging SELECT repeat('x', 50000) || pg_sleep(0.1) FROM generate_series(1, 500)}, database => 'postgres replication=database'))[2],
	qr/53100: canceling statement/, 'any kind of process is canceled if it began before the volume was full');
unlike($node->log_text, qr/PANIC|No space left/, 'the server never ran out of space');

done_testing();
