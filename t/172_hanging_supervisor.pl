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
$old->soon_logs('it says what is wrong, and why it stays',
	qr/while stalled, as no other member can be promoted: patroni_supervisor has not responded since/, $offset);
is($cluster->leader, $old, 'it leads as long as nobody else may');
$writer->wait_for_more;

# Now there is one.
$new->{config}{tags} = {};
$new->reconfigure;
$cluster->wait_for_leader(is => $new);
$cluster->soon('health checks find a primary again', sub { $new->rest('/primary')->{status} == 200 });
$writer->wait_for_more;
is($old->sql('SELECT pg_is_in_recovery(), is_open FROM patroni.lease'), 'f|f', 'the old one is fenced');

$old->thaw;
$cluster->wait_until_streaming;
$cluster->soon('when its supervisor goes on it is a standby', sub { $old->rest('/replica')->{status} == 200 });

done_testing();
