# A running cluster of release 1.1.0 with an external etcd is upgraded member by member while a client writes.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use UpgradeTests qw(start_old_cluster check_cluster upgrade_supervisors upgrade_servers);

my $cluster = start_old_cluster('1.1.0', dcs => { LONG_LEASE });

upgrade_supervisors($cluster);

# The new supervisor reads what the old library has left in shared memory.
$cluster->leader->kill9_part('postmaster');
$cluster->wait_for_leader;
check_cluster($cluster, 'the postmaster of an old server is killed');

upgrade_servers($cluster);

done_testing();
