# A member returns as a new pod does: at another address, with a volume that the group can write, or with a changed Secret.
# It still owns its backup repository, and a disk snapshot with a copy of the DCS does not.

use strict;
use warnings;

use Backups qw(archive_segment reasons_of small_wal);
use Digest::SHA qw(sha256_hex);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

# The only member of a new cluster with its own DCS.  No periodic renewal of the owner's file falls into the test.
sub new_member
{
	my ($name) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, parameters => { archive_mode => 'on' }, config => sub {
		$_[1]{scope} = $_[0]{cluster}{scope} = 'pod';
		$_[1]{bootstrap}{dcs}{backup} = { interval => 0, owner_timeout => 3600 };
		$_[1]{postgresql}{parameters}{unix_socket_directories} = "$_[0]{cluster}{base}/s";
		small_wal(@_);
	});

	return ($cluster->nodes)[0];
}

my $node = new_member('pod');
my $cluster = $node->{cluster};
my $repository = PatroniCluster::make_directory("$cluster->{base}/repository");

sub role_of { my ($member) = @_; return ($member->{cluster}->key_json('backup') // {})->{role} // 'owner'; }

sub enable
{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = 'the-passphrase-of-the-pod';

	return $node->ctl(qw(backup enable --force --repository), $repository);
}

sub start_at_new_address
{
	$node->{port} = PatroniCluster::free_port();
	$node->{config}{postgresql}{$_} = "$node->{host}:$node->{port}" for qw(listen connect_address);
	$node->write_config;
	system('chmod', '-R', 'g+rwX', $node->{data_directory}) == 0 or die "could not change the mode\n";
	$node->start;
	return $cluster->wait_for_leader;
}

$cluster->start;
like(enable(), qr/^0 /, 'encrypted backups are enabled');
is(($cluster->patroni_ctl({ environment => { PGUSER => 'postgres' } }, $_))[0], 0, "$_ uses the configured password for the superuser in PGUSER") for qw(explain events);
$cluster->wait_for('the member has checked the repository', sub { $cluster->key_json('backup')->{members}{node1} });
like($node->ctl(qw(upgrade finish --force)), qr/^0 .*no upgrade to finish/s, 'an upgrade that did not happen is not reported as finished');
$node->stop;

my $snapshot = new_member('snapshot');
system('cp', '-a', glob("$node->{data_directory}*"), glob("$node->{directory}/patroni{-node.*,.sec*}"), $snapshot->{directory}) == 0 or die "could not copy the data\n";
$snapshot->{cluster}->start_etcd;
$snapshot->{cluster}->put_key($_, $cluster->key($_)) for grep { $cluster->key($_) } qw(initialize config backup backup_owner secrets);
$snapshot->start;
$cluster->is_soon(sub { role_of($snapshot) }, 'waiting', 'a snapshot with a current copy of the DCS is not the owner');
$snapshot->stop;

start_at_new_address();
like($node->log_text, qr/changed the mode of data directory .* from 0770 to 0700/, 'the mode of the data directory is corrected');
archive_segment($node);
unlike($node->log_text, qr/still uses the backup repository/, 'the owner archives at its new address');

# As on Kubernetes, no random key protects the passphrase.
$node->stop;
$node->{config}{postgresql}{authentication}{replication}{password} = 'from another Secret';
for my $key ('secrets', 'secrets_held.' . substr(sha256_hex($node->{name}), 0, 16))
{
	$cluster->key($key) or die "the DCS lacks $key\n";
	$cluster->delete_key($key);
}
unlink glob "$node->{directory}/patroni{-node.*,.sec*}";
start_at_new_address();
$cluster->is_soon(sub { scalar($node->ctl('list') =~ /could not decrypt backup\.cipher_pass/) }, 1, 'the verdict names a passphrase that cannot be decrypted');
like(enable(), qr/^0 /, "it is stored again, although the owner's file has the former address");
$cluster->is_soon(sub { reasons_of($node) }, '', '... which repairs the backups');

$node->stop;
$cluster->put_key(backup_owner => $cluster->key('backup_owner') =~ s/"serial":\d+/"serial":1/r);
start_at_new_address();
$cluster->is_soon(sub { role_of($node) }, 'waiting', 'a cluster whose DCS has missed a renewal is not the owner');

done_testing();
