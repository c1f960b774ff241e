# run as root
# A server without a standby survives a full volume, and what it has discarded stays known after a crash.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

my $cluster = SmallDisks::start('alone', members => 1, archive_mode => 'always', health => { window => 1 },
	ignore_slots => [ { name => 'feed' } ], disk => { discard_unarchived_wal_and_slots => JSON::PP::true, max_retained_wal => '20MB' });
my $node = $cluster->leader;
my $write = 'INSERT INTO filler DEFAULT VALUES';

sub accepts_writes { return $cluster->wait_for('writes are accepted', sub { $node->error_of($write) eq '' }, every_ms => 200); }

sub crash
{
	my $postmaster = $node->postmaster_pid;

	$node->kill9_part('postmaster');
	return $cluster->wait_for('the server starts again, and opens its fence',
		sub { ($node->postmaster_pid // $postmaster) != $postmaster && $node->error_of('SELECT pg_current_xact_id()') eq '' }, every_ms => 200);
}

# Another file takes all that df shows as free, except for so many megabytes.
sub leave
{
	my ($mb) = @_;
	my $count = $mb > 0 ? SmallDisks::free_mb($node) - $mb : 1000;

	return $count > 0 && PatroniCluster::run_command(
		[ 'dd', 'if=/dev/zero', "of=$node->{directory}/small/other", 'bs=1M', "count=$count", qw(oflag=append conv=notrunc) ]);
}

# Leave so many megabytes, and insert rows of 200 kB until a statement is rejected.  Returns the error.
sub fill_table
{
	my ($mb) = @_;

	$node->sql('CREATE TABLE large (x text); ALTER TABLE large ALTER x SET STORAGE EXTERNAL');
	leave($mb);
	return $node->error_of("INSERT INTO large VALUES (repeat('x', 200000)); SELECT pg_sleep(0.1);\n" x 300);
}

SmallDisks::stop_archive($cluster);
$node->sql(q{SELECT pg_create_logical_replication_slot('feed', 'pgoutput')});
SmallDisks::write_wal($node, 24);
$node->wait_for_log(qr/discarding the WAL that was retained for $_/) for 'archiving', 'slot "feed"';
SmallDisks::start_archive($cluster);
crash();
is($node->sql(q{SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'feed'}), 'lost', 'an invalidation survives a crash');
like($node->wait_for_finding('own_archive_gap'), qr/discarded WAL before/, 'so does the gap in an archive of its own');
$node->sql(q{SELECT pg_drop_replication_slot('feed'), pg_backup_start('new', true); SELECT FROM pg_backup_stop(false)});
$cluster->is_soon(sub { $node->findings->{own_archive_gap} // 'gone' }, 'gone', '... until there is a new base backup');

# The files of a cursor stay while its session is idle.  The volume fills to the last block, and the reserve is released late.
leave(12);
$cluster->wait_for('the reserve is allocated', sub { SmallDisks::free_mb($node) <= 9 });
my ($holder) = grep { PatroniCluster::slurp("/proc/$_/comm") =~ /^patroni_verify/ } $node->pids('all');
my $offset = $node->log_size;

sub await_log { my ($text) = @_; return qq{timeout 60 sh -c "until tail -c +$offset $node->{log} | grep -q '$text'; do sleep 0.2; done"}; }

my $rows = q{SELECT repeat('x', 100000), pg_sleep(0) FROM generate_series(1, 60)};
like($node->error_of(<<"END"), qr/53100: terminating connection because a volume/, 'a session that keeps its temporary files is terminated');
SET work_mem = '64kB';
DECLARE kept CURSOR WITH HOLD FOR $rows;
\\! kill -STOP $holder; dd if=/dev/zero of=$node->{directory}/small/last bs=4k 2> /dev/null
\\! ${\ await_log('canceling the statement') }; kill -CONT $holder; ${\ await_log('terminating connection because') }
SELECT 1;
END
accepts_writes();
unlink "$node->{directory}/small/other", "$node->{directory}/small/last";

SmallDisks::write_wal($node, 10);
$node->sql('CHECKPOINT');
cmp_ok($node->sql('SELECT count(*) FROM pg_ls_waldir() WHERE name > pg_walfile_name(pg_current_wal_lsn())'), '>', 2, 'there are recycled segments');
like(fill_table(4), qr/53100/, 'a table that fills the volume is stopped nevertheless');
is($node->error_of('CHECKPOINT'), '', '... and a checkpoint succeeds');
unlike($node->log_text, qr/PANIC/, '... without a crash');

$cluster->wait_for('other files take the first half of the reserve', sub {
	leave(0);
	return $node->error_of('CHECKPOINT') ne '';
}, every_ms => 200);
$node->wait_for_log(qr/PANIC.*No space left/);
$cluster->wait_for('the server starts again, and opens its fence', sub { $node->error_of('SELECT pg_current_xact_id()') eq '' }, every_ms => 200);
is($node->error_of('DROP TABLE large'), '', 'after a crash for lack of space, the server starts and accepts DROP');
$node->stop;

$cluster = SmallDisks::start('apart', members => 1, has_wal_elsewhere => 1);
$node = $cluster->leader;
$node->sql('CREATE TABLE emptied WITH (autovacuum_enabled = off) AS SELECT 1; DELETE FROM emptied');
like(fill_table(8), qr/53100: (?:cannot write: the data volume|canceling statement)/, 'a volume with only the data is protected too');
like($node->wait_for_finding('disk_full'), qr/has a full data volume/, '... and reported');

# VACUUM gets a transaction ID to truncate a table.  A reader makes that last for seconds.
$cluster->run_beside('reader', [ 'psql', '-X', '-h', $cluster->{sockets}, '-p', $node->{port}, qw(-U postgres -c), 'SELECT count(*), pg_sleep(600) FROM emptied' ]);
$node->wait_for_sql(q{SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'});
is($node->error_of('VACUUM emptied'), '', '... a VACUUM that truncates is not canceled');
$node->sql('CHECKPOINT; DROP TABLE large');
accepts_writes();    # and recovers

done_testing();
