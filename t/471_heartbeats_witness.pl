# heartbeat_timeout with two members and a witness of the built-in DCS: the primary survives the
# loss of its only standby, and is itself replaced although ttl is longer than any wait of this test.
#
# PATRONI_TEST_STORE=Consul, ZooKeeper, Etcd2 or Kubernetes does the same on that DCS.

use strict;
use warnings;

use Heartbeats qw(voters wait_until_active lose_primary);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('witness', store => $ENV{PATRONI_TEST_STORE} // 'Own',
	dcs => { ttl => 900, loop_wait => 2, retry_timeout => 5, synchronous_mode => JSON::PP::true, heartbeat_timeout => '3s' });
$cluster->start(($cluster->nodes)[ 0, 1 ]);
$cluster->create_writes_table;
my $writer = $cluster->writer(nodes => [ ($cluster->nodes)[ 0, 1 ] ], patience_ms => BUSY_MS);

my $frozen = lose_primary($cluster, 2, 3000);
$cluster->edit_config({ heartbeat_timeout => '20s' });
$cluster->wait_for_leader(not => $frozen);
is($cluster->lost_writes, 0, 'one standby replaces the primary before ttl, and has every acknowledged write');
$frozen->thaw;
$cluster->wait_until_published;

my $primary = wait_until_active($cluster, 2, 20_000);
my ($standby) = $cluster->standbys_of($primary);
$standby->freeze('all');
$cluster->is_soon(sub { voters($cluster)->{state} }, 'idle', 'without its standby, the primary returns to the DCS lease');
$standby->thaw;
$writer->wait_for_more;
is($cluster->lost_writes, 0, 'and writes go on');

done_testing();
