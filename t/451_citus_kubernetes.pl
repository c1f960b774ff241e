# On Kubernetes, the objects of a Citus cluster have Patroni's names and the label citus-group.  This needs no Citus.

use strict;
use warnings;

use CitusKeys qw(keys_cluster test_keys);
use StoreTests;    # scripts/tap.sh then provides the API server
use Test::More;

plan skip_all => 'there is no API server: "make kubernetes" gets one' unless PatroniCluster::program('kube-apiserver');

for my $kind (qw(configmaps endpoints))
{
	my $cluster = keys_cluster($kind, store => 'Kubernetes');
	my $store = $cluster->{store};
	my $worker = $cluster->node('node2');

	$store->{use_endpoints} = $kind eq 'endpoints';
	for my $node ($cluster->nodes)
	{
		$node->{config} = { %{ $node->{config} }, $store->section($node) };
		$node->write_config;
	}
	$store->start;

	$worker->start;
	$worker->soon_logs("$kind: a pod needs the label of its group", qr/no pod "node2" with the label cluster-name=\S+, the label citus-group=1/);
	$worker->kill9;

	$store->call(PATCH => "pods/$_->{name}", { metadata => { labels => { 'citus-group' => "$_->{group}" } } }) for $cluster->nodes;
	test_keys($cluster, $kind, 'patroni.dcs.kubernetes');
	is($store->call(GET => "$kind/$cluster->{scope}-2-config")->{metadata}{labels}{'citus-group'}, '2', "$kind: name and label of an object");
	$_->kill9 for $cluster->nodes;
	$cluster->stop_beside($_, 'KILL') for keys %{ $cluster->{beside} };
	$cluster->stop_etcd;
}

done_testing();
