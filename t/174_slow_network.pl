# run as root
# With three etcd servers, a network that delays each packet by 200 ms +- 100 and
# loses 5 % of them causes no failover and refuses no commit.

use strict;
use warnings;

use PatroniCluster;
use SlowNetwork;
use Test::More;

plan skip_all => 'network namespaces need root, and a machine that lets it'
  unless PatroniCluster::can_cut_networks;
plan skip_all => 'vde-switch, vde-wirefilter and nftables are needed' unless SlowNetwork::is_possible;

my $cluster = PatroniCluster->new('slow', namespaces => 1, etcds => 3, election_ms => SlowNetwork::election_ms(),
	dcs => { SlowNetwork::timeouts() });
$cluster->start;
$cluster->create_writes_table;
SlowNetwork::test_writes($cluster);

done_testing();
