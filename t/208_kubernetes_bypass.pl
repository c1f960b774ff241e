# With bypass_api_service members talk to the API servers behind the service if they may know them, and to the service
# when those are gone.  "make kubernetes"
# run as root

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;

plan skip_all => 'there is no API server: "make kubernetes" gets one' unless PatroniCluster::program('kube-apiserver');
plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();

# Endpoints take no address of the loopback.  Service and server are two addresses of one process.
my $cluster = store_cluster('bypass', store => 'Kubernetes', namespaces => 1, members => 2);
my $store = $cluster->{store};
my ($service, $server) = ($store->host, $store->host =~ s/2$/3/r);

sub server_address { PatroniCluster::ip("-n $cluster->{subnet}-etcd addr $_[0] $server/32 dev eth0"); }

# Those that a member is connected to.
sub addresses
{
	my ($node) = @_;
	my (undef, $out) = PatroniCluster::run_command(
		[ $cluster->in_namespace($node->{name}), qw(ss -Htn state established dport =), $store->port('api') ]);
	my %seen = map { $_ => 1 } $out =~ /(\S+):\d+\s*$/mg;

	return join ' ', sort keys %seen;
}

server_address('add');
PatroniCluster::make_certificate($store->{certificate}, $service, $server);
for my $node ($cluster->nodes)
{
	$node->{config}{kubernetes}{bypass_api_service} = JSON::PP::true;
	$node->write_config;
}
$store->start;
$store->call(POST => 'endpoints', { metadata => { name => 'kubernetes' },
		subsets => [ { addresses => [ { ip => $server } ], ports => [ { port => 0 + $store->port('api') } ] } ] })
  or die 'the Endpoints of the service are refused';
my $role = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles/batman';
my ($rule) = PatroniCluster::slurp('examples/kubernetes.yml') =~ /^  #   (- .*)/m;
my $head = "metadata: {name: batman}\nrules:\n" . '- {apiGroups: [""], resources: [pods, configmaps], verbs: [get, list, watch, patch, create]}';

$store->call(PUT => $role, "$head\n") or die 'the role is refused';
my ($leader, $standby) = start_writing($cluster);
is(addresses($leader), $service, 'who may not know the servers goes on with the service');

$store->call(PUT => $role, "$head\n$rule\n") or die 'the rule of the example is refused';
$standby->stop;
$standby->start;
settle($cluster, 'a member is started with that right');
$cluster->switch_to($standby);
($leader) = settle($cluster, 'it leads');
like(addresses($leader), qr/\Q$server/, 'it talks to the server');

my $begin_us = PatroniCluster::now_us();
server_address('del');
$cluster->{writers}[0]->wait_for_acks(5, after_us => $begin_us + 7e6);
settle($cluster, 'the server has been gone for longer than a lease');
measured(sprintf 'the server is gone: %.1f s without a write, ttl 6', $cluster->{writers}[0]->longest_gap($begin_us) / 1000);

done_testing();
