# A cluster on ZooKeeper, also with TLS and ACLs, and found through Exhibitor.

use strict;
use warnings;

use PatroniCluster;
use Store::ZooKeeper;
use StoreTests;
use Test::More;

plan skip_all => 'ZooKeeper is not installed' unless -e Store::ZooKeeper::JAR && PatroniCluster::program('java');

my $cluster = store_cluster('zookeeper', store => 'ZooKeeper');
my $store = $cluster->{store};

# No package has Exhibitor; all that is asked of it is this document.
my $second = ($cluster->nodes)[1];
PatroniCluster::spew(PatroniCluster::make_directory("$cluster->{base}/www/exhibitor/v1/cluster") . '/list',
	'{"servers": ["127.0.0.1"], "port": ' . $store->port('store') . '}');
$store->run('exhibitor', qw(/usr/bin/python3 -m http.server --bind 127.0.0.1 --directory), "$cluster->{base}/www", $store->port('exhibitor'));
delete $second->{config}{zookeeper};
$second->{config}{exhibitor} = { hosts => [ '127.0.0.1:' . $store->port('nobody'), '127.0.0.1' ], port => $store->port('exhibitor') };
$second->write_config;

start_writing($cluster);
test_faults($cluster);
test_with_patroni($cluster, 'kazoo');

$cluster->edit_config({ ttl => 100 });
my $leader = $cluster->wait_for_leader;
$leader->wait_for_sql('SELECT remaining_ms > 6000 FROM patroni.lease');
cmp_ok($leader->sql('SELECT remaining_ms FROM patroni.lease'), '<', 40_000, 'the lease is what the server grants, not what was asked for');

$store->{is_secure} = 1;
test_contract($cluster);
like(($cluster->run_supervisor('--print', "$cluster->{base}/contract.yml"))[1], qr/auth_data: "\*\*\*"/, '--print keeps the password to itself');
local $cluster->{scope} = 'test-contract';
$store->{user} = 'stranger:guess';
is($store->get('initialize'), '', 'by set_acls others may read');
ok(!$store->put(initialize => 'theirs'), 'and not write');

done_testing();
