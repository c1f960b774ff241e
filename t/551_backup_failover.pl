# A cluster that begins with a repository backs itself up, and clones from it.  Under writes, a backup that a failover
# interrupts is completed exactly once, and the failover does not wait for a repository that hangs.
#
# PATRONI_TEST_LONG=1 adds the schedule, and damage to the repository.

use strict;
use warnings;

use Backups qw(labels_in reasons_of small_wal wait_for_backups);
use File::Path qw(remove_tree);
use PatroniCluster;
use POSIX qw(mkfifo);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $cluster = PatroniCluster->new('backups', dcs => { ttl => 10 }, parameters => { max_prepared_transactions => 1 }, config => sub {
	my ($node, $config) = @_;

	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0, options => { 'archive-timeout' => 600 } };
	$config->{postgresql}{basebackup} = { waldir => "$node->{directory}/wal", 'tablespace-mapping' => "$node->{cluster}{base}/space=$node->{directory}/space" };
	$config->{postgresql}{pgpass} = PatroniCluster::make_directory("$node->{directory}/it's 100%f") . '/pgpass';
	small_wal(@_);
});
my ($one, $two, $three) = $cluster->nodes;
my $stanza = $cluster->{scope};

sub move { my ($from, $to) = @_; return rename($from, $to) || die "could not rename $from: $!\n"; }

# Returns the name of a new segment, once it is archived.
sub archive_segment
{
	my ($node) = @_;
	my $segment = $node->sql("INSERT INTO t VALUES (0); SELECT pg_walfile_name(pg_switch_wal())");

	$cluster->wait_for("$segment is archived", sub { my @files = glob "$repository/archive/$stanza/*/*/$segment-*.zst"; scalar @files });
	return $segment;
}

$cluster->start($one);
is(wait_for_backups($cluster, 1)->{backups}[0]{type}, 'full', 'the first backup is automatic');

# The WAL creates a tablespace that is not in the backup.  Its replay must not touch the member's files.
my $later = PatroniCluster::make_directory("$cluster->{base}/later");
$one->sql("CREATE TABLESPACE later LOCATION '$later'");
$one->sql('CREATE TABLE t TABLESPACE later AS SELECT 1 AS id');
$one->sql('CREATE TABLE locked ()');
$one->sql(q{BEGIN; DROP TABLE locked; PREPARE TRANSACTION 'it''s open'});
archive_segment($one);
$one->sql('CHECKPOINT');
my $file = "$one->{data_directory}/" . $one->sql("SELECT pg_relation_filepath('t')");
move($file, "$file.away");
like($one->ctl(qw(backup verify)), qr/^0 /, 'a backup is verified after CREATE TABLESPACE, and with a prepared DROP TABLE');
ok(!-e $file, '... without writing to that tablespace');
move("$file.away", $file);
$one->sql($_) for q{COMMIT PREPARED 'it''s open'}, 'DROP TABLE t', 'DROP TABLESPACE later';

$one->sql("CREATE TABLESPACE space LOCATION '" . PatroniCluster::make_directory("$cluster->{base}/space") . "'");
$one->sql('CREATE TABLE t TABLESPACE space AS SELECT generate_series(1, 1000) AS id');
like($one->ctl(qw(backup now)), qr/^0 /, 'a second one has a tablespace');
$cluster->create_writes_table;
my $writer = $cluster->writer(interval_ms => 100);

$_->start for $two, $three;
$cluster->wait_until_streaming;
for my $node ($two, $three)
{
	like($node->log_text, qr/cloning backup \S+I from the repository/, "$node->{name} is cloned from the repository");
	unlike($node->log_text, qr/not cloning from/, '... without pg_basebackup');
	like($node->log_text, qr/restored log file/, '... and reads the archive');
	is(join(' ', map { readlink } "$node->{data_directory}/pg_wal", glob "$node->{data_directory}/pg_tblspc/*"),
		"$node->{directory}/wal $node->{directory}/space", '... with WAL and tablespace in its own places');
}
$cluster->wait_until_failover_ready;

# A backup cannot end while the archiver is stopped.  Opening a FIFO blocks, like a dead NFS server.
my $info = "$repository/archive/$stanza/archive.info";
kill 'STOP', $one->sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'");
like($two->ctl(qw(backup now --no-wait)), qr/^0 /, 'a backup is requested');
$one->wait_for_sql("SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = 'pgBackRest [backup]'");
$cluster->is_soon(sub { $two->rest('/overview')->{json}{backup}{running}{member} }, 'node1', 'a standby shows it in progress');
move($info, "$info.away");
mkfifo("$info.fifo", 0666) && link("$info.fifo", $info) or die "could not create a FIFO: $!\n";
$one->kill9;
my $primary = $cluster->wait_for_leader(not => $one);
my ($standby) = grep { $_ != $primary } $two, $three;
$writer->wait_for_more;
ok(-p $info, 'writes continue on a new primary while the repository hangs');
move("$info.away", $info);
open(my $fifo, '+<', "$info.fifo") or die "could not open the FIFO: $!\n";
close $fifo;

my $state = wait_for_backups($cluster, 3);
is($state->{notes}{ $state->{backups}[-1]{label} }{member}, $primary->{name}, 'the new primary takes the interrupted backup');
like($standby->ctl(qw(backup verify)), qr/^0 /, '... which can be restored');
is(scalar labels_in($repository, $stanza), 3, '... and nobody takes it again');
$cluster->is_soon(sub { reasons_of($standby) }, '', 'the verdict has no complaint about backups');
like($standby->rest('/metrics')->{content}, qr/^patroni_backup_last_timestamp_seconds\S+ $state->{backups}[-1]{finished_at}$/m, 'the metrics have its time');
$writer->stop;
is($cluster->lost_writes, 0, 'no write is lost');

if ($ENV{PATRONI_TEST_LONG})
{
	my $lost = archive_segment($primary);
	archive_segment($primary);
	unlink glob "$repository/archive/$stanza/*/*/$lost-*";
	like($standby->ctl(qw(backup verify)), qr/^1 .*WAL is missing or damaged/s, 'verify finds a gap in the archive');
	$cluster->is_soon(sub { reasons_of($primary) }, 'backup_unusable', '... and the verdict reports it');
	like($standby->ctl(qw(backup now)), qr/^0 .*backup \S+F is complete/s, 'the next backup is a full one');
	$cluster->is_soon(sub { reasons_of($primary) }, '', '... which ends the complaint');

	my $start = time;
	$standby->ctl(qw(edit-config --force --set backup.interval=20));
	wait_for_backups($cluster, 5);
	$cluster->wait_for('a scheduled backup is in progress', sub { $cluster->key_json('backup')->{running} });
	$cluster->switch_to($standby);
	($primary, $standby) = ($standby, $primary);
	$state = wait_for_backups($cluster, 8);
	my %periods;
	is(scalar(grep { $periods{ int($_ / 20) }++ } grep { $_ > $start } map { $_->{started_at} } @{ $state->{backups} }), 0,
		'no period of the schedule has two backups, across a switchover');

	move($repository, "$repository.away");
	PatroniCluster::make_directory($repository);
	like($standby->ctl(qw(backup now)), qr/^1 .*could not take the backup/s, 'a backup fails if the mount is missing');
	$cluster->wait_for('the backup is overdue', sub { reasons_of($standby) =~ /backup_failed backup_overdue/ }, every_ms => 500);
	$standby->stop;
	remove_tree(map { "$standby->{directory}/$_" } qw(data wal space));
	$standby->start;
	$cluster->wait_until_streaming;
	like($standby->log_text, qr/not cloning from the backup repository: .*no stanza/, 'a clone falls back on the primary');
	like($standby->ctl('check'), qr/"$standby->{name}" cannot use the backup repository/, 'check names the member');
	ok(rmdir $repository, 'nothing is written to the mount point');
	move("$repository.away", $repository);
	$standby->ctl(qw(edit-config --force --set backup.interval=0));
	$cluster->is_soon(sub { reasons_of($standby) }, '', 'backups resume automatically');

	$standby->ctl(qw(pause --wait));
	like($standby->ctl(qw(backup enable --force)), qr/^1 .*paused/s, 'enable is refused in a pause');
	$primary->sql("CREATE TABLE broken (id int); INSERT INTO broken VALUES (1); UPDATE pg_class SET relfrozenxid = (txid_current() + 1)::text::xid WHERE relname = 'broken'");
	like($standby->ctl(qw(backup now)), qr/^0 /, 'backups are taken in a pause');
	$primary->sql('CREATE EXTENSION IF NOT EXISTS patroni_bgw');
	like(($primary->try_sql('SELECT patroni.backup_verify()', timeout => 300))[2], qr/pg_amcheck reports errors/, 'verify finds a damaged table');
	PatroniCluster::spew($_, 'x' x -s) for glob "$repository/backup/$stanza/latest/bundle/*";
	like($standby->ctl(qw(backup verify --directory), $cluster->{base}), qr/^1 .*failed verification: pgBackRest failed/s, '... and a damaged file');

	my @labels = labels_in($repository, $stanza);
	my $other = PatroniCluster->new('backups', members => 1, dcs => { LONG_LEASE, backup => { repository => $repository } });
	$other->start;
	like(($other->nodes)[0]->ctl(qw(backup now)), qr/^1 .*belongs to another cluster/s, 'a new cluster of the same name cannot use the stanza');
	is_deeply([ labels_in($repository, $stanza) ], \@labels, '... whose backups remain');
}
done_testing();
