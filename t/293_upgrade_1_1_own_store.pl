# A running cluster of release 1.1.0 with the built-in etcd is upgraded while a client writes.  The new patroni_store
# uses the data of the old one.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use TwoReleases;
use UpgradeTests qw(start_old_cluster check_cluster upgrade_supervisors upgrade_servers);

plan skip_all => 'curl is not installed' unless PatroniCluster::program('curl');

my $cluster = start_old_cluster('1.1.0', store => 'Own', dcs => { LONG_LEASE });
my $store = $cluster->{store};

sub store_program
{
	my ($node) = @_;
	my $pid = $cluster->{beside}{"store-$node->{name}"};

	return readlink "/proc/$pid/exe";
}

# A server that loses its data joins again under another ID.
sub member_ids
{
	my $list = $cluster->wait_for('etcd lists its members', sub { $store->call('cluster/member/list', {}) });

	return join ' ', sort map { $_->{ID} } @{ $list->{members} };
}

my $ids = member_ids();

# An upgrade of the package leaves patroni_store running.
upgrade_supervisors($cluster);

for my $node ($cluster->nodes)
{
	is(store_program($node), programs_of('old') . '/patroni_store', "$node->{name}: the old patroni_store is running");
	$cluster->stop_beside("store-$node->{name}");
	$store->start;
	is(store_program($node), programs_of('new') . '/patroni_store', "$node->{name}: the new one is running");
	is(member_ids(), $ids, "$node->{name}: etcd has kept its data");
	check_cluster($cluster, "$node->{name}: new patroni_store");
}

upgrade_servers($cluster);

done_testing();
