# A cluster on version 2 of etcd's API; a key that a wall clock ends early makes no second primary.

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;

my $cluster = store_cluster('etcd2', store => 'Etcd2');
my $store = $cluster->{store};

test_contract($cluster);
start_writing($cluster);
test_faults($cluster);

# That is what a member of etcd makes of a renewal when its clock is behind the others'.
test_one_writer($cluster, 'the key expires early', sub {
	$store->http(PUT => $store->url . '/v2/keys' . $store->path($_) . '?ttl=0&refresh=true&prevExist=true') for 'leader', "members/$_[0]{name}";
});
settle($cluster, 'the old leader is back');
test_with_patroni($cluster, 'etcd');

done_testing();
