# run as root
# patroni_ctl restore changes nothing if the old data cannot be kept, unless it may be discarded.
# It warns if the restored primary is short of space.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster kept_on);
use SmallDisks;
use Test::More;

plan skip_all => 'a small file system needs root' if $< != 0;
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('space', members => 1);
my ($node) = $cluster->nodes;
my @restore = qw(restore --force --latest);

plan skip_all => 'no file system can be mounted here' if grep { !$cluster->mount_tmpfs("$node->{directory}/$_", '20m') } qw(small mounted);

my $small = PatroniCluster::make_directory("$node->{directory}/small/space");
$node->sql("CREATE TABLESPACE small LOCATION '$small'");
like($node->ctl(@restore), qr/^1 .*MB free, and needs.*Nothing was changed/s, 'too little space is refused');

$node->sql("CREATE TABLESPACE mounted LOCATION '$node->{directory}/mounted'; CREATE TABLE t TABLESPACE mounted AS SELECT 42");
like($node->ctl(@restore), qr/^1 .*is a mount point.*--discard-old-data/s, 'so is a mount point');

like($node->ctl(@restore, '--discard-old-data'), qr/^0 .*NO DATA may be left.*Success: the cluster is restored$/ms, '--discard-old-data warns, and restores');
is($node->sql('TABLE t'), 42, 'the table is there');
is(scalar kept_on($node), 0, 'nothing is kept');
unlike($node->ctl('restore'), qr/MB free/, 'with enough space, there is no warning');
$node->stop;

# The volume counts as full below 13 MB, and as about to fill below 27 MB.
$cluster = backed_up_cluster('tight', members => 1, node => { node1 => { data_directory => 'small/data' } }, config => sub {
	my ($member) = @_;

	return $member->{cluster}->mount_tmpfs("$member->{directory}/small", '400m');
});
($node) = $cluster->nodes;
PatroniCluster::spew($cluster->{gate}, '');
$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $node->{yaml}, @restore ]);
$cluster->wait_for('the recovery runs', sub { -e "$cluster->{gate}.reached" });
PatroniCluster::run_command([ 'fallocate', '-l', (SmallDisks::free_mb($node) - 24) . 'M', "$node->{directory}/small/other" ]);
unlink $cluster->{gate};
like($node->ctl('restore'), qr/^0 .*member "node1" has only \d+ MB free .* full below 13 MB/s, 'a volume that fills during the recovery is reported');
done_testing();
