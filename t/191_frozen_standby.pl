# A standby that hangs does not hold up a switchover: the server that stops waits only for
# those that are well.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# What waits for it would not end in this test.
my $cluster = PatroniCluster->new('frozen_standby', dcs => { LONG_LEASE },
	parameters => { wal_sender_timeout => '1h', wal_receiver_timeout => '1h' });
$cluster->start;
$cluster->create_writes_table;
my $old = $cluster->leader;
my ($candidate, $frozen) = $cluster->standbys;
my $offset = $old->log_size;

$frozen->freeze('all');
# more than the buffers of its connection take
$old->sql("CREATE TABLE much AS SELECT repeat(md5(i::text), 30) FROM generate_series(1, 30000) i");
my $begin_us = PatroniCluster::now_us();
my $writer = $cluster->writer(patience_ms => BUSY_MS);
$cluster->switch_to($candidate);
$writer->wait_for_more;
measured(sprintf 'the switchover took %d ms', (PatroniCluster::now_us() - $begin_us) / 1000);
is($cluster->leader, $candidate, 'the other standby leads while one is frozen');
$old->soon_logs('its walsender ended with the server',
	qr/(?:terminating the connection of a stalled standby|terminating walsender process due to replication shutdown timeout)/, $offset);
$old->soon_true('and the old primary follows it', q{SELECT status = 'streaming' FROM pg_stat_wal_receiver});
measured(sprintf 'followed after %d ms', (PatroniCluster::now_us() - $begin_us) / 1000);

$frozen->thaw;
$cluster->wait_until_streaming;
$writer->stop;
is($cluster->lost_writes, 0, 'no acknowledged write is lost');

done_testing();
