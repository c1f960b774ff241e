# A cluster on version 2 of etcd's API; a key that a wall clock ends early makes no second primary.

use strict;
use warnings;

use MovedClock;
use PatroniCluster;
use StoreTests;
use Test::More;

my $cluster = store_cluster('etcd2', store => 'Etcd2');
my $store = $cluster->{store};

$store->{clock} = MovedClock->new($cluster, 'etcd');
test_contract($cluster);
start_writing($cluster);
test_faults($cluster);

test_one_writer($cluster, "etcd's clock jumps", sub {
	my $url = $store->url . '/v2/keys/hour';

	$store->http(PUT => "$url?ttl=3600") or die 'could not write a key';
	$store->{clock}->set(7200);
	$cluster->soon('keys end before their time', sub { !$store->http(GET => $url) });
});
settle($cluster, 'the old leader is back');
test_with_patroni($cluster, 'etcd');

done_testing();
