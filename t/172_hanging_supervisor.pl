# A primary whose supervisor hangs, so that no health check finds it, gives way
# to a member that can take over; without one it stays, and says so.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('hangs', members => 2, dcs => { ttl => 15 }, node => { node2 => { tags => { nofailover => JSON::PP::true } } });
$cluster->start;
$cluster->create_writes_table;
my ($old, $new) = $cluster->nodes;
my $writer = $cluster->writer;

my $offset = $old->log_size;
$old->freeze('supervisor');
$old->wait_for_log(qr/while stalled, as no other member can be promoted: patroni_supervisor has not responded since/, $offset);
ok(1, 'it says what is wrong, and why it stays');
is($cluster->leader, $old, 'it leads as long as nobody else may');
$writer->wait_for_more;

# Now there is one.
$new->{config}{tags} = {};
$new->reconfigure;
$cluster->wait_for_leader(is => $new);
$cluster->wait_for('health checks find a primary again', sub { $new->rest('/primary')->{status} == 200 });
ok(1, 'health checks find a primary again');
$writer->wait_for_more;
is($old->sql('SELECT pg_is_in_recovery(), is_open FROM patroni.lease'), 'f|f', 'the old one is fenced');

$old->thaw;
$cluster->wait_until_streaming;
$cluster->wait_for('the old one is a standby', sub { $old->rest('/replica')->{status} == 200 });
ok(1, 'when its supervisor goes on it is a standby');

done_testing();
