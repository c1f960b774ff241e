# etcd is found by its SRV records, those for clients or those of its servers, also when the name server comes late.
# run as root

use strict;
use warnings;

use Digest::SHA qw(sha1);
use PatroniCluster;
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
my $dnsmasq = PatroniCluster::program('dnsmasq') or plan skip_all => 'dnsmasq is not installed';

my $cluster = PatroniCluster->new('srv', members => 1, namespaces => 1, dcs => { LONG_LEASE },
	config => sub { $_[1]{etcd3} = { srv => 'store.test', srv_suffix => 'blue' } });
my ($node) = $cluster->nodes;
my $address = $cluster->{etcd_hosts}{etcd};

# The mounts of "ip netns exec" are its own.
PatroniCluster::spew("$cluster->{base}/resolv.conf", "nameserver $address\n");
my @there = ($cluster->in_namespace('node1'), 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"', "$cluster->{base}/resolv.conf");

# The id of a member is a hash of its address and this (etcd, membership.NewMember()).  It shall need all 64 bits.
my $token = 0;
$token++ until ord(sha1("http://$address:$cluster->{etcd_peer_port}t$token")) >= 128;
{
	local $ENV{ETCD_INITIAL_CLUSTER_TOKEN} = "t$token";
	$cluster->start_etcd;
}
cmp_ok($cluster->etcd_call('kv/range', { key => 'Lw==' })->{header}{member_id}, '>=', 2**63, 'the id of etcd is no signed number');
{
	no warnings qw(redefine once);
	local *PatroniCluster::in_namespace = sub { @there };
	$node->start;
}
$node->soon_logs('the log says what is missing', qr/could not find an SRV record of etcd in "store.test"/);

$cluster->run_beside('dns', [ $dnsmasq, qw(--no-daemon --no-resolv --no-hosts --conf-file=/dev/null --local=/test/), "--host-record=etcd.test,$address",
		"--srv-host=_etcd-client-blue._tcp.store.test,etcd.test,$cluster->{etcd_port}",
		"--srv-host=_etcd-server-green._tcp.store.test,etcd.test,$cluster->{etcd_peer_port}" ], in => 'etcd', as_root => 1);
$cluster->wait_for_leader;    # a record for clients
$node->soon_logs('the worker finds it, too', qr/connected to the DCS.*connected to the DCS/s);

my (undef, $list, $complaint) =
  PatroniCluster::run_command([ @there, 'env', 'PATRONI_ETCD3_SRV_SUFFIX=green', 'patroni_ctl', '-c', $node->{yaml}, 'list' ]);
like($list, qr/node1 .* Leader/, 'a record of a server') or diag $complaint;

done_testing();
