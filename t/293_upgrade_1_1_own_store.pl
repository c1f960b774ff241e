# A running cluster of release 1.1.0 with the built-in etcd is upgraded while a client writes.  The new patroni_store
# uses the data of the old one.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use UpgradeTests qw(start_old_cluster upgrade_supervisors upgrade_stores upgrade_servers);

plan skip_all => 'curl is not installed' unless PatroniCluster::program('curl');

my $cluster = start_old_cluster('1.1.0', store => 'Own', dcs => { LONG_LEASE });

upgrade_supervisors($cluster);
upgrade_stores($cluster);
upgrade_servers($cluster);

done_testing();
