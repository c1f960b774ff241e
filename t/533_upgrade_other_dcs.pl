# A cluster on the DCS that STORE names goes from the previous release to this one, back and forward again, while a client writes.
# Each member is replaced as a whole, as a pod is.  Then the first backup of the old release is restored, with the WAL of both releases.

use strict;
use warnings;

use Backups qw(archive_segment wait_for_backups);
use PatroniCluster;
use Restores qw(backed_up_cluster);
use StoreTests;
use Test::More;
use TwoReleases qw(has_old_release install programs_of start_with use_own_server);

my $store = $ENV{STORE} // 'ZooKeeper';
my %server = (ZooKeeper => 'java', Kubernetes => 'kube-apiserver');

for my $program ('curl', 'pgbackrest', $server{$store})
{
	plan skip_all => "$program is not installed" unless PatroniCluster::program($program);
}
plan skip_all => 'the previous release is not built' unless has_old_release();

my $cluster = do {
	local $ENV{PATRONI_SUPERVISOR} = programs_of('old') . '/patroni_supervisor';

	backed_up_cluster(lc $store, store => $store, dcs => { ttl => 40, loop_wait => 2, retry_timeout => 10, synchronous_mode => JSON::PP::true },
		config => sub {
			my ($node, $config) = @_;

			$config->{restapi}{authentication} = { username => 'operator', password => 'rest' };
			use_own_server($node, $config);
			install($node, 'old');
		});
};
my $first_backup = wait_for_backups($cluster, 1)->{backups}[0]{label};
my $n_backups = 1;

$cluster->settle;
$cluster->create_writes_table;
my $writer = $cluster->writer(interval_ms => 100);

sub replace
{
	my ($node, $release) = @_;

	$node->stop;
	start_with($node, $release);
	$cluster->settle;
	return $writer->wait_for_more;
}

# The standbys come first, and the primary after a switchover.
sub change_release
{
	my ($release, $extension_sql) = @_;
	local $ENV{PATRONI_CTL} = programs_of($release) . '/patroni_ctl';
	my ($version) = (PatroniCluster::run_command([ $ENV{PATRONI_CTL}, 'version' ]))[1] =~ /([\d.]+)$/;
	my $former = $cluster->settle;

	replace($_, $release) for $cluster->standbys_of($former);
	my ($candidate) = @{ $cluster->wait_until_synchronous };

	like($former->ctl(qw(switchover --force --candidate), $candidate->{name}), qr/^0 /, "the primary hands over to a member of $version");
	$cluster->wait_for_leader(is => $candidate);
	$cluster->settle;
	replace($former, $release);
	$candidate->sql($extension_sql);
	$cluster->is_soon(sub { join ' ', map { $cluster->key_json("members/$_->{name}")->{product_version} } $cluster->nodes }, "$version $version $version",
		"all members run $version");
	is($cluster->lost_writes, 0, '... no write is lost');
	like($candidate->ctl(qw(backup now)), qr/^0 /, '... it takes a backup');
	is(wait_for_backups($cluster, ++$n_backups)->{backups}[0]{label}, $first_backup, '... and still lists the first');
	return $cluster->is_soon(sub { $candidate->rest('/overview')->{json}{health}{verdict} }, 'healthy', '... and the cluster is healthy');
}

change_release(new => 'ALTER EXTENSION patroni_bgw UPDATE');
change_release(old => 'DROP EXTENSION patroni_bgw; CREATE EXTENSION patroni_bgw');
change_release(new => 'ALTER EXTENSION patroni_bgw UPDATE');
$writer->stop;

my $leader = $cluster->settle;

$leader->sql($_) for "SELECT pg_create_restore_point('upgraded')", 'DROP TABLE writes';
archive_segment($leader);
like($leader->ctl(qw(restore --force --name upgraded --backup), $first_backup), qr/^0 .*Success/s, "the backup of the old release is restored");
$cluster->settle;
is($cluster->lost_writes, 0, '... with every acknowledged write');

done_testing();
