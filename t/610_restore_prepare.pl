# The cluster keeps running while patroni_ctl restore fetches the backup: it can be canceled then, and --latest
# includes what is committed meanwhile, also after a failover.  Any repository can be the source.

use strict;
use warnings;

use Backups qw(ctl);
use PatroniCluster;
use Restores qw(backed_up_cluster);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('prepare');
my ($one, $two) = $cluster->nodes;
my $gate = "$cluster->{gate}.fetch";

sub begin_restore
{
	unlink "$gate.reached";
	PatroniCluster::spew($gate, '');
	$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $two->{yaml}, qw(restore --latest --force) ]);
	$cluster->wait_for('the backup is fetched', sub { -e "$gate.reached" });
	$cluster->stop_beside('restore', 'KILL');
	return;
}

$cluster->create_writes_table;
my $writer = $cluster->writer(interval_ms => 200);

like(ctl($two, qw(restore --latest --copy --force)), qr/^1 .*run it on new hosts/s, '--copy is refused on the original');
begin_restore();
ok(-d "$two->{data_directory}.patroni-staged", 'the backup is beside the data');
ctl($one, qw(restore --cancel));
like(ctl($one, 'restore'), qr/^1 .*Nothing was changed/s, 'the restore is canceled');
ok($cluster->wait_for('the backup is removed', sub { !-e "$two->{data_directory}.patroni-staged" }), '... and leaves nothing');

begin_restore();
$writer->wait_for_more(2);
$one->stop;
$cluster->wait_for_leader(not => $one);
$writer->wait_for_more(2);
unlink $gate;
like(ctl($two, 'restore'), qr/^0 .*Success: the cluster is restored$/ms, 'the restore continues after a failover');
$writer->wait_for_more(2);
$writer->stop;
is($cluster->lost_writes, 0, '... and no acknowledged write is lost');

my $moved = PatroniCluster::make_directory("$cluster->{base}/moved");
like(ctl($two, qw(backup now)), qr/^0 /, 'the new timeline has a backup');
like(ctl($two, qw(backup enable --force --repository), $moved), qr/^0 /, 'the backups move to another repository');
$two->sql('CREATE TABLE later ()');
like(ctl($two, qw(restore --latest --force --repository), $cluster->{repository}),
	qr/^0 Repository: +\Q$cluster->{repository}\E, last WAL archived at 20.*Success/s, 'the former repository is read');
is($two->sql("SELECT to_regclass('later') IS NULL"), 't', '... and gives the data from before the move');
is($cluster->key_json('config')->{backup}{repository}, $moved, 'the cluster keeps its own repository');
done_testing();
