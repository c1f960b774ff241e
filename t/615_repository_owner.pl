# A repository has one writer.  A cluster that is restored while the original runs writes nothing to it, and keeps no WAL.
#
# PATRONI_TEST_LONG=1 adds --take-over, a disk snapshot, and the loss of the original.

use strict;
use warnings;

use Backups qw(archive_segment labels_in reasons_of small_wal wait_for_backups);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;

# The only member of a new cluster with its own DCS.
sub new_member
{
	my ($name) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, config => sub {
		$repository //= PatroniCluster::make_directory("$_[0]{cluster}{base}/repository");
		$_[1]{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0, owner_timeout => 24 };
		$_[1]{scope} = $_[0]{cluster}{scope} = 'owner';
		$_[1]{postgresql}{parameters}{unix_socket_directories} = "$_[0]{cluster}{base}/s";
		small_wal(@_);
	});

	return ($cluster->nodes)[0];
}

sub becomes
{
	my ($node, $role, $name) = @_;

	return $node->{cluster}->soon($name, sub { (($node->{cluster}->key_json('backup') // {})->{role} // '') eq $role }, every_ms => 500);
}

sub is_archived { my ($start) = @_; my @files = glob "$repository/archive/*/*/{,*/}$start*"; return @files > 0; }

my $original = new_member('original');
my $cluster = $original->{cluster};
my $stanza = $cluster->{scope};
my $file = "$repository/backup/$stanza/patroni_bgw.owner";

sub owner { return JSON::PP::decode_json(PatroniCluster::slurp($file)); }

$cluster->start;
wait_for_backups($cluster, 1);
unlink $file or die "could not remove $file: $!\n";
ok(is_archived(archive_segment($original)), 'a repository without an owner, as version 1.3 leaves it, accepts WAL');
$cluster->wait_for('it has an owner', sub { -e $file });
is_deeply([ owner()->{found}, scalar labels_in($repository, $stanza) ], [ [], 1 ], '... and is adopted with its backup');

$cluster->delete_key('backup');
wait_for_backups($cluster, 2);
unlike($original->log_text, qr/still uses the backup repository/, 'the owner does not depend on its state in the DCS');

my $copy = new_member('copy');
$copy->{cluster}->start;
my $mode = (stat $repository)[2];
chmod 0555, $repository;
like($copy->ctl(qw(restore --latest --force)), qr/^0 /, 'a second cluster is restored');
becomes($copy, 'copy', '... and finds the original running, even without write access');
chmod $mode, $repository;
archive_segment($copy);
ok(!is_archived('00000002'), 'its WAL is released, and is not in the repository');
like($copy->ctl(qw(backup now)), qr/^1 .*is a copy.*--take-over/s, 'it takes no backup');
like($copy->ctl(qw(backup enable --force)), qr/^1 .*belongs to the cluster at \S+:$original->{port}/s, '... not even with --force');
$cluster->is_soon(sub { reasons_of($copy) }, 'repository_not_owned', '... and its verdict says so');
like($copy->ctl('list'), qr/is isolated.*isolated_from=null/s, '... and names the isolation, and the command that ends it');
is(scalar labels_in($repository, $stanza), 2, 'the backups are unchanged');
ok(is_archived(archive_segment($original)), 'the original continues to archive');
$cluster->is_soon(sub { reasons_of($original) }, '', '... without a complaint');

if ($ENV{PATRONI_TEST_LONG})
{
	# The original has read the file before the takeover, and writes its renewal afterwards.
	my $renewal = PatroniCluster::slurp($file);
	my $command = $copy->{cluster}->run_beside(enable => [ 'sh', '-c', 'patroni_ctl -c "$0" backup enable --take-over --force; echo "exit code $?"', $copy->{yaml} ]);

	$cluster->wait_for('the copy has written the file', sub { PatroniCluster::slurp($file) =~ /"writer": "\S+:$copy->{port}\b/ });
	PatroniCluster::spew("$file.late", $renewal);
	rename "$file.late", $file or die "could not replace $file: $!\n";
	$cluster->wait_for('the command has ended', sub { !PatroniCluster::is_alive($command) });
	like(PatroniCluster::slurp($copy->{cluster}->log_beside('enable')), qr/backup \S+F is complete.*^exit code 0$/ms, 'the copy takes over on request, despite a late renewal');
	ok(is_archived('00000002.history'), '... and archives the history file that it had discarded');
	ok(!is_archived(archive_segment($original)), 'the former owner stops archiving');
	like($original->ctl(qw(backup enable --take-over --force)), qr/^0 .*backup \S+F is complete/s, 'it takes the repository back');
	like($original->ctl(qw(backup list)), qr/timeline 2 and 1 backup that are not in this cluster's history/, '... and reports what the other has left');
	$cluster->is_soon(sub { "@{ owner()->{foreign_timelines} // [] }" }, '2', '... also to a later restore');
	becomes($copy, 'copy', 'the other is a copy again');
	like($copy->ctl(qw(backup enable --force --repository), PatroniCluster::make_directory("$cluster->{base}/own")), qr/^0 /, '... and can have its own repository');
	$copy->stop;

	my $snapshot = new_member('snapshot');
	$original->stop;
	system('cp', '-a', glob("$original->{data_directory}*"), $snapshot->{directory}) == 0 or die "could not copy the data\n";
	$original->start;
	$original->wait_for_sql('SELECT NOT pg_is_in_recovery()');
	$snapshot->{cluster}->start;
	becomes($snapshot, 'copy', 'a disk snapshot at another address is a copy');
	$original->stop;

	my $successor = new_member('successor');
	$successor->{cluster}->start;
	like($successor->ctl(qw(restore --latest --force)), qr/^0 /, 'the original is lost and restored');
	like($successor->ctl(qw(backup now)), qr/^0 /, '... and backups continue');
	is($snapshot->{cluster}->key_json('backup')->{role}, 'copy', 'a copy remains one');
}
done_testing();
