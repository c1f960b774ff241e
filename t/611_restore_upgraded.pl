# run as root
# A backup from before a major upgrade is restored: after "upgrade back", and in place of the newer version.

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;

my $up = MajorUpgrade->new('restore');
my ($cluster, $from, $to) = @{$up}{qw(cluster from to)};
my $repository = PatroniCluster::make_directory("$cluster->{base}/repository");

sub wait_for_backup
{
	my ($id) = @_;

	return $cluster->wait_for("system $id of the stanza has a backup",
		sub { PatroniCluster::slurp("$repository/backup/demo/backup.info") =~ /^\S+F=.*"db-id":$id/m }, timeout => 300, every_ms => 500);
}

# The members share a file system, so a member without data could not have a tablespace of its own.
$cluster->leader->sql('DROP TABLE writes; CHECKPOINT; DROP TABLESPACE space');
like($up->ctl(qw(backup enable --force --repository), $repository), qr/^0 /, 'backups are enabled');
my $leader = $up->wait_until_healthy;
$leader->sql('CREATE TABLE dropped AS SELECT 42');
my @restore = (qw(restore --force --time), time_on($leader));
$leader->sql(q{SELECT pg_create_restore_point('before')});
$leader->sql('DROP TABLE dropped');

if ($ENV{PATRONI_TEST_LONG})
{
	like($up->ctl(qw(upgrade --force --to), $to, '--keep', ($cluster->standbys)[-1]{name}), qr/^0 /, 'the cluster is upgraded');
	wait_for_backup(2);
	like($up->ctl(qw(upgrade back --force)), qr/^0 /, '... and goes back');
	$up->wait_until_healthy;
	wait_for_backup(3);
}
else
{
	like($up->ctl(qw(upgrade --force --to), $to), qr/^0 /, 'the cluster is upgraded');
	wait_for_backup(2);
	like($up->ctl(qw(upgrade finish --force)), qr/^0 /, '... for good');
	like($up->ctl(@restore), qr/^1 .*is of PostgreSQL $from, but this member runs $to.*set bin_dir/s, 'restore prints the procedure');
	$leader = $cluster->leader;
	like($leader->ctl(qw(copy create --name before --bin-dir), "$leader->{directory}/$from/bin"), qr/^0 /, 'a copy finds a restore point of the old version');
	like($leader->ctl(qw(copy restore -d postgres -t dropped)), qr/^0 /, '... and its table is loaded into the new one');
	is($leader->sql('TABLE dropped'), 42, '... with its row');
	$leader->ctl(qw(copy remove));
	$_->stop for $cluster->standbys, $cluster->leader;
	for my $node ($cluster->nodes)
	{
		PatroniCluster::spew($node->{yaml}, PatroniCluster::slurp($node->{yaml})
			  =~ s{^  bin_dir: \K.*\n  data_dir: .*}{$node->{directory}/$from/bin\n  data_dir: $node->{directory}/$from/restored}mr);
		$node->start;
	}
	$cluster->wait_for('all members are listed', sub { 3 == (() = $up->ctl('list') =~ /^\| node\d.*stopped/mg) }, every_ms => 1000);
}
like($up->ctl(@restore), qr/^0 .*Success: the cluster is restored$/ms, 'the time before the upgrade is restored');
is($up->running_versions, "$from $from $from", 'all members run the old version');
is($_->sql('TABLE dropped'), 42, "$_->{name} has the table") for $cluster->nodes;
wait_for_backup(3);    # the old version is backed up again
$cluster->is_soon(sub { $cluster->key_json('config')->{isolated_from} // '' }, '', '... and is not isolated');
done_testing();
