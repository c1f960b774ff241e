# patroni_ctl restore replays the WAL while the cluster is running, and only the rest after it has stopped.

use strict;
use warnings;

use Backups qw(archive_segment);
use PatroniCluster;
use Restores qw(backed_up_cluster time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('replay', members => 1);
my ($node) = $cluster->nodes;

$node->sql('CREATE TABLE t AS SELECT 1 AS id');
my $early = archive_segment($node);
$node->sql('INSERT INTO t VALUES (2); CHECKPOINT; INSERT INTO t VALUES (3)');
my $time = time_on($node);
$node->sql('ALTER TABLE t RENAME TO abandoned');
my ($label) = $node->ctl(qw(backup now)) =~ /Success: backup (\S+)/ or die "the backup failed\n";

PatroniCluster::spew("$cluster->{gate}.backup", '');
my $offset = $node->log_size;
like($node->ctl(qw(restore --force --time), $time),
	qr/^0 (?!.*could not replay).*commit meanwhile will be in the old data.*Success.*The last restored transaction ended at/s, 'the cluster is restored');
is($node->sql('TABLE t'), "1\n2\n3", '... to the target');
my ($running, $stopped) = split /received fast shutdown request/, substr($node->log_text, $offset), 2;
like($running, qr/restored log file "$early".*shutdown at recovery target/s, 'the target is reached before the primary stops');
like($stopped, qr/was shut down in recovery/, 'that recovery is continued');
unlike($stopped, qr/restored log file "$early"/, '... without the WAL before the last checkpoint');
is(join(' ', glob "$node->{data_directory}/patroni.scratch.*"), '', 'no file of the private server is left');

# By default, recent versions of pgBackRest refuse a backup that does not lead to the newest timeline.
archive_segment($node);
my ($host) = $node->ctl(qw(copy create --backup), $label) =~ /^0 .*?psql -h (\S+)/s;
is((PatroniCluster::run_command([ qw(psql -XAt -p 5432 -U postgres -c), 'TABLE abandoned', '-h', $host // '/none' ]))[1],
	"1\n2\n3", 'a copy opens a backup of the abandoned timeline');
$node->ctl(qw(copy remove));

# It is the newest backup until the one that follows the restore has finished.
like($node->ctl(qw(backup verify)), qr/^1 .*could not check backup $label.*timeline.*backup now/s, 'verification does not take it for damaged');
unlink "$cluster->{gate}.backup";
like($node->ctl(qw(backup now)) . $node->ctl(qw(backup verify)), qr/^0 .*was restored and checked/s, '... and the hint helps');
done_testing();
