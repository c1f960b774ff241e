# Backups that were found in a repository are expired only with consent.  A gap in its WAL is reported and causes a backup.

use strict;
use warnings;

use Backups qw(archive_segment labels_in reasons_of small_wal wait_for_backups);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $cluster = PatroniCluster->new('contents', members => 1, dcs => { LONG_LEASE }, config => sub {
	$repository //= PatroniCluster::make_directory("$_[0]{cluster}{base}/repository");
	$_[1]{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0, owner_timeout => 12,
		options => { 'repo1-retention-full-type' => 'count', 'repo1-retention-full' => 1 } };
	small_wal(@_);
});
my ($node) = $cluster->nodes;
my $stanza = $cluster->{scope};

sub lose_segment
{
	my $segment = archive_segment($node);

	unlink glob "$repository/archive/$stanza/*/*/$segment-*" or die "$segment is not in the repository\n";
	archive_segment($node);
	return $segment;
}

sub saved_section { return -e "$node->{directory}/patroni.backup" ? JSON::PP::decode_json(PatroniCluster::slurp("$node->{directory}/patroni.backup")) : {}; }

$cluster->start;
my $found = wait_for_backups($cluster, 1)->{backups}[0]{label};
$cluster->is_soon(sub { saved_section()->{repository} }, $repository, 'the member records the repository next to its configuration file');

# Without the key and the file, the stanza is like one that was set up by hand.
$node->stop;
$cluster->delete_key('backup');
unlink "$repository/backup/$stanza/patroni_bgw.owner" or die "there is no owner\n";
$node->start;
wait_for_backups($cluster, 2);
$cluster->is_soon(sub { reasons_of($node) }, 'backup_expiry_held', 'expiry stops at a backup that was found');
like($node->ctl(qw(backup enable --force --retention 30)), qr/^1 .*invalid value for --retention/s, 'a retention of seconds is refused');
like($node->ctl(qw(backup enable --force --retention 30d)), qr/^0 .*30 days.*^  $found\nThey are kept/ms, 'enable lists that backup');
is((labels_in($repository, $stanza))[0], $found, '... and --force does not delete it');
like($node->ctl(qw(backup enable --force --expire-existing)), qr/^0 .*^  $found\nThey will be DELETED/ms, '--expire-existing lists it too');
ok(!-e "$repository/backup/$stanza/$found", '... and deletes it');
$node->soon_logs('... which is logged', qr/expired backup $found/);
$cluster->is_soon(sub { reasons_of($node) }, '', '... and ends the complaint');

my $mode = (stat $node->{directory})[2];
chmod 0555, $node->{directory};
$node->ctl(qw(edit-config --force --set backup.retention=9d));
$cluster->is_soon(sub { saved_section()->{retention} }, '9d', 'the record follows the configuration, also in a read-only directory');
chmod $mode, $node->{directory};

archive_segment($node);
my $count = labels_in($repository, $stanza);
like($node->ctl(qw(backup list)), qr/\+\n Restorable: [^\n]*\n Repository.*archiving: ok/s, 'continuous WAL gives one range');
lose_segment();
wait_for_backups($cluster, $count + 1);
like($node->ctl(qw(backup list)), qr/\+\n(?: Restorable: [^\n]*\n){2} Repository.*archiving: ok/s, 'a gap causes a backup, which begins a second range');
my $rows = JSON::PP::decode_json($node->ctl(qw(backup list --format json)) =~ s/^0 //r);
is($rows->[0]{PostgreSQL}, int($node->sql('SHOW server_version_num') / 10000), 'JSON has the version');
ok($rows->[0]{'Restorable to'} =~ /^20/ && $rows->[0]{'Restorable to'} lt $rows->[-1]{'Restorable from'}, '... and the ranges');

my $lost = lose_segment();
$cluster->soon('the verdict names a missing segment', sub {
	grep { $_->{code} eq 'archive_gap' && $_->{message} =~ /$lost/ } @{ $node->rest('/overview')->{json}{health}{reasons} };
}, every_ms => 500);
like($node->ctl(qw(backup list)), qr/archiving: gap/, '... and so does the list');
done_testing();
