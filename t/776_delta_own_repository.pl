# --delta works with the user's own pgBackRest repository, and is never automatic.

use strict;
use warnings;

use Backups qw(archive_segment);
use OwnRepository;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $own = OwnRepository->new('delta_own');
my $cluster = $own->{cluster};
my ($one, $two) = $cluster->nodes;
my @reinit = (qw(reinit --force --wait), $cluster->{scope}, $two->{name});
my $reused = qr/over the present files: fetched \d of \d\d MB/;

$_->{config}{restapi}{allowlist} = ['127.0.0.1'] for $one, $two;
$own->begin_archiving;
$two->start;
$own->backup(2);
$own->commit(1);
$cluster->settle;
like($one->ctl(@reinit, '--delta'), qr/^1 .*restore_command/s, 'a member that cannot read the archive is refused');
like($two->ctl(qw(restore --delta --latest)), qr/^1 .*others are cloned in full.*restore_command/s, '... and a restore announces its full clone');

for my $node ($one, $two)
{
	$node->{config}{postgresql}{recovery_conf}{restore_command} = 'pgbackrest --config=' . $own->conf($node) . ' --stanza=shop archive-get %f %p';
	$node->reconfigure;
}
$two->wait_for_sql(q{SELECT current_setting('restore_command') ~ 'pgbackrest'});
like($one->ctl(@reinit), qr/^0 /, 'reinit without the option succeeds');
unlike($two->log_text, qr/over the present files/, '... and overwrites nothing in place');
like($one->ctl(@reinit, '--delta'), qr/^0 /, 'reinit --delta finds the backup in the second repository');
like($two->log_text, $reused, '... and fetches little');
is($two->sql('TABLE record'), 1, '... and replays the archive');

my ($lost) = map { archive_segment($one) } 1, 2;
unlink glob "$own->{base}/repo?/archive/shop/*/*/$lost-*";
like($one->ctl(@reinit, '--delta'), qr/^0 /, 'a gap in the archive is harmless while the leader has the segment');
$one->sql('CHECKPOINT');
$cluster->settle;
unlink "$one->{data_directory}/pg_wal/$lost";
like($one->ctl(@reinit, '--delta'), qr/^1 .*keeps its data directory/s, 'otherwise nothing is overwritten');
like($two->log_text, qr/lacks segment $lost/, '... and the log names the segment');
$own->backup(2);
$cluster->settle;

my $time = time_on($one);
$own->commit(2);
$own->backup(1);

# PostgreSQL would read empty segments ahead, without replaying anything.
$one->sql('CREATE TABLE filler AS SELECT generate_series(1, 220000)');
like($two->ctl(qw(restore --force --delta --time), $time), qr/^0 .*Success: the cluster is restored$/ms, 'restore --delta succeeds');
is($_->sql('TABLE record'), 1, "$_->{name} has the restored data") for $one, $two;
like($one->log_text, $reused, 'the former primary has reused its files');

# The standby's replay takes longer than the timeout.
$two->{config}{postgresql}{recovery_conf}{restore_command} =~ s/^/case %f in 000000010*) sleep 2; esac; /;
$two->write_config;
like($one->ctl(qw(restore --force --delta --latest --timeline 1 --timeout 20)),
	qr/^0 .*replayed \d+ of \d+ MB.*Success: the cluster is restored$/ms, 'a second run undoes it, and waits for a slow replay');
is($_->sql('TABLE record'), "1\n2", "$_->{name} has all rows again") for $one, $two;

# Archiving begins to fail only after the checks, when the primary stops.
$one->{config}{postgresql}{parameters}{archive_command} = "! grep -q stopping postmaster.pid && $one->{config}{postgresql}{parameters}{archive_command}";
$one->reconfigure;
$one->wait_for_sql(q{SELECT current_setting('archive_command') ~ 'stopping'});
my @writer = ('sh', '-c', "while sleep 0.1; do echo 'SELECT txid_current();'; done | psql -X -U postgres -h $cluster->{sockets} -p $one->{port}");
$cluster->run_beside('writer', \@writer);
like($two->ctl(qw(restore --force --delta --time), $time), qr/^1 .*is not archived.*returned to the old data/s, 'unarchived WAL is not overwritten');
$cluster->settle;
$cluster->stop_beside('writer', 'KILL');
$cluster->run_beside('writer', \@writer);
like($two->ctl(qw(restore --force --delta --discard-old-data --time), $time), qr/^0 .*LOST PERMANENTLY.*was NOT archived, and --delta has overwritten it/s,
	'... unless that is accepted, and the loss is reported');
done_testing();
