# run as root
# A rewind waits until there is room for the diverged WAL, and reinit refuses a directory that only root could empty.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'needs root' if $> != 0;

my $cluster = PatroniCluster->new('mounts', members => 2, dcs => { ttl => 5, retry_timeout => 2 });
$cluster->start;
my $old = $cluster->wait_for_leader;
my $data = $old->{data_directory};
plan skip_all => 'cannot mount a file system' unless $cluster->mount_tmpfs("$data.diverged-wal", '1m');

$cluster->wait_until_replayed;
$old->freeze_senders;
$old->sql('SET synchronous_commit = local; CREATE TABLE lost ()');
$old->kill9;
my $new = $cluster->wait_for_leader(not => $old);
$old->start;
$old->wait_for_log(qr/not rewinding, .* could not save the diverged WAL: the disk has only \d+ MB free/);
unlike($old->log_text, qr/running pg_rewind/, 'commits that cannot be saved on a full disk are not discarded');
system('mount', '-o', 'remount,size=200m', "$data.diverged-wal") == 0 or die 'could not enlarge the file system';
$cluster->wait_until_published;
is($old->sql(q{SELECT to_regclass('lost')}), '', 'the member is rewound once there is room');
$cluster->set_ttl(20);

sub is_refused
{
	my ($what, $reason) = @_;
	my $data_id = $old->data_id;
	my $offset = $old->log_size;

	$new->try_sql("SELECT patroni.reinitialize('$old->{name}')");
	$old->wait_for_log(qr/not reinitialized: nothing was removed: .*$reason/, $offset);
	$cluster->wait_until_published;
	is($old->data_id, $data_id, "$what: the member streams again with the data that it had");
	return;
}

mkdir "$data/of_root" or die "mkdir: $!";
chmod 0755, "$data/of_root";
PatroniCluster::spew("$data/of_root/file", '');
is_refused('a directory of root', qr/of_root": Permission denied/);
unlink "$data/of_root/file" or die "unlink: $!";

$cluster->mount_tmpfs("$data/log", '1m') or die 'could not mount';
is_refused('a mount point', qr/log" is a mount point/);

done_testing();
