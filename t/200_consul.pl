# A cluster on Consul; a session that ends early makes no second primary; DNS finds the primary.

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;

plan skip_all => 'Consul is not installed' unless PatroniCluster::program('consul');

my $cluster = store_cluster('consul', store => 'Consul');
my $store = $cluster->{store};

test_contract($cluster);
start_writing($cluster);
# from its restart on: longer than a quarter of the ttl
$store->{shortest_ttl} = '2s';
my ($leader, $standby) = test_faults($cluster);

# The ports in the SRV records of a tag.
sub ports_of
{
	my $socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1:' . $store->port('store dns'), Proto => 'udp');

	$socket->send(pack 'n6 (C/a)5 n n', 1, 0, 1, 0, 0, 0, $_[0], $cluster->{scope}, qw(service consul), '', 33, 1);
	$socket->recv(my $reply, 4096);
	return join ' ', sort map { unpack 'n' } $reply =~ /\0\x21\0\x01\0\0\0\0..\0\x01\0\x01(..)/sg;
}

$store->call(PUT => 'agent/token/default', { Token => 'root' });
$cluster->is_soon(sub { ports_of($_->[0]) }, $_->[1], "DNS finds the tag $_->[0]")
  for [ primary => $leader->{port} ], [ replica => $standby->{port} ], [ blue => join ' ', sort map { $_->{port} } $leader, $standby ];

# Only the leader is behind the agent.
$standby->stop;
$cluster->is_soon(sub { join ' ', grep { /node/ } keys %{ $store->call(GET => 'agent/services', undef, 'agent') } }, "$cluster->{scope}/$leader->{name}",
	'a member that is stopped is no service any more');
%{ $standby->{config} } = (%{ $standby->{config} }, $store->section($standby, 'store'));
$standby->write_config;
$standby->start;
$cluster->edit_config({ ttl => 16 });
$leader->soon_true('the lease is longer than the lock delay', 'SELECT remaining_ms > 8000 FROM patroni.lease');
test_one_writer($cluster, 'an agent is stopped', sub { $store->signal('TERM') });
$cluster->edit_config({ ttl => 6 });
$cluster->stop_beside('agent');
$store->start;
settle($cluster, 'the agent is back');

test_with_patroni($cluster, 'consul');
unlike(join('', map { $_->log_text } $leader, $standby), qr/${\ $store->TOKEN}/, 'the token is in no log');
like(($cluster->patroni_ctl({ environment => { PATRONI_CONSUL_TOKEN => 'wrong' } }, 'list'))[2], qr/403: .*ACL not found/, 'a wrong one is named as the reason');

# Sessions last for 4 s here, whatever the ttl.
$cluster->edit_config({ ttl => 3 });
$cluster->soon('a ttl that is shorter than any session is reported', sub { grep { $_->log_text =~ /ttl is too short for Consul.* for 4 s/ } $leader, $standby });

done_testing();
