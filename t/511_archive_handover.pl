# The next primary archives what its predecessor could not, and the verdict reports failing archiving and a gap.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my ($archive, $outage);
my $cluster = PatroniCluster->new(
	'archive_handover',
	members => 2,
	dcs => { ttl => 6, loop_wait => 1, retry_timeout => 2, maximum_lag_on_failover => 1 << 30 },
	config => sub {
		my ($node, $config) = @_;

		$archive //= PatroniCluster::make_directory("$node->{cluster}{base}/archive");
		$outage = "$archive.unreachable";

		# One member uses the command of PostgreSQL's manual, which refuses a file that is archived already.
		$config->{postgresql}{parameters} = {
			archive_mode => 'on',
			wal_keep_size => 0,
			$node->{name} eq 'node1'
			? (archive_command => "test ! -e $archive/%f && cp %p $archive/%f")
			: (archive_library => 'basic_archive', 'basic_archive.archive_directory' => $archive),
		};
	});
my ($one, $two) = $cluster->nodes;

sub fail_archive { rename $archive, $outage or die "rename: $!"; return; }
sub repair_archive { rename $outage, $archive or die "rename: $!"; return; }

sub write_segments
{
	my ($node, $count) = @_;

	return map { $node->sql('INSERT INTO t DEFAULT VALUES; SELECT pg_walfile_name(pg_switch_wal())') } 1 .. $count;
}

# Restartpoints remove all WAL that nothing retains.
sub recycle
{
	my ($primary, $standby) = @_;

	$primary->sql('CHECKPOINT');
	$cluster->wait_until_replayed;
	return $standby->sql('CHECKPOINT');
}

sub are_archived
{
	my ($name, @files) = @_;

	return $cluster->is_soon(sub { join ' ', grep { !-e "$archive/$_" } @files }, '', $name);
}

sub verdict { return join '', $cluster->patroni_ctl('list'); }

sub verdict_is_soon
{
	my ($pattern, $matches, $name) = @_;

	return $cluster->is_soon(sub { verdict() =~ $pattern ? 1 : 0 }, $matches, $name, every_ms => 300);
}

# Until then, a later primary might archive a file a second time.
sub wait_until_known
{
	my ($primary) = @_;
	my ($file) = write_segments($primary, 1);
	my $end = (hex(substr $file, 16) + 1) * (16 << 20);

	return $cluster->wait_for('all members know that the archive is complete', sub {
		!grep { ($cluster->key_json("members/$_->{name}")->{archive_lsn} // 0) < $end } $cluster->nodes;
	});
}

$cluster->start;
$one->sql('CREATE TABLE t ()');
wait_until_known($one);

fail_archive();
my @files = write_segments($one, 2);
verdict_is_soon(qr/primary "node1" cannot archive $files[0]/, 1, 'failing archiving is a reason in the verdict');
recycle($one, $two);
$cluster->switch_to($two);
$cluster->wait_until_published;
$cluster->is_soon(sub { $cluster->key_json('members/node1')->{archive_pending} ? 1 : 0 }, 1, 'the former primary says that it has not archived them');
repair_archive();
are_archived('archive_library on the new primary archives the backlog of a switchover', @files);
wait_until_known($two);

# The next primary is cloned while archiving fails, so it has to fetch the backlog.
fail_archive();
@files = write_segments($two, 2);
my $offset = $one->log_size;
$two->sql("SELECT patroni.reinitialize('node1')");
$one->wait_for_log(qr/base backup completed in/, $offset);
$cluster->wait_until_published;
ok(!-e "$one->{data_directory}/pg_wal/$files[0]", 'a new clone lacks the backlog');
$cluster->switch_to($one);
$cluster->wait_until_published;
repair_archive();
write_segments($one, 1);
are_archived('as the primary, it fetches the backlog from the other member', @files);
wait_until_known($one);
unlike(verdict(), qr/cannot archive|may lack WAL/, 'no reason remains');

# The same, but the only member that has the backlog is lost.
fail_archive();
@files = write_segments($one, 1);
$offset = $two->log_size;
$one->sql("SELECT patroni.reinitialize('node2')");
$two->wait_for_log(qr/base backup completed in/, $offset);
$cluster->wait_until_failover_ready;
my @streamed = write_segments($one, 2);
recycle($one, $two);
$one->kill9;
repair_archive();
$cluster->wait_for_leader(is => $two);
are_archived('after a failover, the new primary archives what it has streamed', @streamed);
verdict_is_soon(qr/the archive may lack WAL before/, 1, 'the gap is a reason in the verdict');
$two->sql("SELECT pg_backup_start('new', true); SELECT pg_backup_stop(false)");
verdict_is_soon(qr/may lack WAL/, 0, 'a new base backup ends it');

done_testing();
