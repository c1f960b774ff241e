# A running cluster of the previous release, with what "patroni_ctl setup" chose in that release (heartbeats, quorum commit and
# the built-in etcd), is upgraded while a client writes.

use strict;
use warnings;

use Heartbeats qw(wait_until_active);
use PatroniCluster;
use Test::More;
use UpgradeTests qw(start_old_cluster upgrade_supervisors upgrade_servers upgrade_stores);

plan skip_all => 'curl is not installed' unless PatroniCluster::program('curl');

my $cluster = start_old_cluster(store => 'Own',
	dcs => { LONG_LEASE, synchronous_mode => 'quorum', synchronous_node_count => 1, heartbeat_timeout => '12s' });

wait_until_active($cluster, 3, 12_000);
upgrade_supervisors($cluster);
wait_until_active($cluster, 3, 12_000);    # heartbeats are in effect with the new supervisors
upgrade_stores($cluster);
upgrade_servers($cluster);
wait_until_active($cluster, 3, 12_000);    # and with the new servers

done_testing();
