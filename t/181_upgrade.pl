# A running cluster of the previous release becomes one of this release, member by member, while clients write: first the
# supervisor, then the worker in the server that runs on, then the server.  Members of both releases understand each other.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use UpgradeTests qw(start_old_cluster check_cluster upgrade_supervisors upgrade_servers);

my $cluster = start_old_cluster(dcs => { LONG_LEASE });

upgrade_supervisors($cluster);

# The new supervisor reads what the old library has left in shared memory.
$cluster->leader->kill9_part('postmaster');
$cluster->wait_for_leader;
check_cluster($cluster, 'the postmaster of an old server is killed');

upgrade_servers($cluster);

done_testing();
