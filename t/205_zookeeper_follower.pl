# A follower of ZooKeeper is killed right after it has confirmed a renewal, of which it tells its leader only each half
# tick.  The session has to last for all of the lease even so.

use strict;
use warnings;

use PatroniCluster;
use Store::ZooKeeper;
use StoreTests;
use Test::More;

plan skip_all => 'ZooKeeper is not installed' unless -e Store::ZooKeeper::JAR && PatroniCluster::program('java');

my $cluster = store_cluster('follower', store => 'ZooKeeper', members => 1, dcs => { ttl => 12, loop_wait => 4, retry_timeout => 4 });
my $store = $cluster->{store};
my ($node) = $cluster->nodes;

@$store{qw(n_servers tick_ms)} = (3, 2000);
$store->start;
my ($follower) = grep { $store->mode($_) eq 'follower' } $store->names;
$node->{config}{zookeeper}{hosts} = [ '127.0.0.1:' . $store->port($follower) ];
$node->write_config;
$cluster->start;

my $left_ms = 12_000;
$cluster->wait_for('a renewal', sub { my $before_ms = $left_ms; ($left_ms = $node->sql('SELECT remaining_ms FROM patroni.lease')) > $before_ms });
$cluster->stop_beside($follower, 'KILL');
$cluster->wait_for('the session ends', sub { !defined $store->get('leader') && defined $store->get('config') }, every_ms => 100);
isnt(($node->try_sql('SELECT is_open FROM patroni.lease'))[1], 't', 'the fence has closed before');

done_testing();
