# Files of which nothing says that they are the rest of a copy of ours are never
# removed: the log names them, and when they are gone the copy is made by itself.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('vouch', members => 2, dcs => { ttl => 20 });
my ($leader, $standby) = $cluster->nodes;
my $wal = PatroniCluster::make_directory("$cluster->{base}/wal disk");

$standby->{config}{postgresql}{basebackup} = [ { waldir => $wal } ];
$standby->write_config;

# The first page of a file of WAL: magic, "long header", timeline, address, rest, system identifier.
PatroniCluster::spew("$wal/000000010000000000000001", pack('S<S<L<Q<L<L<Q<L<L<', 0xD110, 2, 1, 0x1000000, 0, 0, 7123456789012345678, 16777216, 8192));
$cluster->start_etcd;
$leader->start;
$cluster->wait_for_leader;
$standby->start;
$standby->wait_for_log(qr/"\Q$wal\E" for the WAL contains WAL of another cluster \(system identifier 7123456789012345678\)/);
ok(-s "$wal/000000010000000000000001", 'WAL of another cluster is left alone, and the log says whose it is');
my $offset = $standby->log_size;
PatroniCluster::spew("$wal/precious", "by hand\n");		# first: an empty directory would be used at once
unlink "$wal/000000010000000000000001" or die;
$standby->wait_for_log(qr/"\Q$wal\E" for the WAL is not empty, and is not known to belong to this member/, $offset);
is(PatroniCluster::slurp("$wal/precious"), "by hand\n", 'so is any other file');
unlink "$wal/precious" or die;
$cluster->wait_until_streaming;
is(readlink "$standby->{data_directory}/pg_wal", $wal, 'when the directory is empty the copy is made');

# A copy of ours was interrupted; then somebody has restored a backup by hand.
$standby->stop;
my $data = $standby->{data_directory};
my ($device, $inode) = (stat $data)[ 0, 1 ];
my $mark = "$data.patroni-incomplete";
PatroniCluster::spew($mark, "clone $device $inode 0 beats\n");
utime time - 3600, time - 3600, $mark or die;
unlink "$data/postmaster.opts" or die;
my $version = (stat "$data/PG_VERSION")[1];
$offset = $standby->log_size;
$standby->start;
$cluster->wait_until_streaming;
is((stat "$data/PG_VERSION")[1], $version, 'a backup that somebody has restored since is not taken for the rest of a copy');
unlike($standby->log_text($offset), qr/base backup/, 'and not copied anew');

done_testing();
