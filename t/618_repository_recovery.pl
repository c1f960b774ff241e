# What a staging cluster, a clone and a new owner need from the repository is checked, and a refusal has the right cause.

use strict;
use warnings;

use Backups qw(labels_in small_wal wait_for_backups);
use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $cluster = PatroniCluster->new('recovery', members => 2, dcs => { LONG_LEASE }, config => sub {
	$repository //= PatroniCluster::make_directory("$_[0]{cluster}{base}/repository");
	$_[1]{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0, owner_timeout => 8 };
	small_wal(@_);
});
my ($one, $two) = $cluster->nodes;
my ($base, $stanza) = @{$cluster}{qw(base scope)};

sub backup { my ($node) = @_; return $node->ctl(qw(backup now --full)) =~ /^0 .*Success: backup (\S+)/s ? $1 : die "a backup has failed\n"; }
sub as_owner { my @words = @_; my ($status, @said) = PatroniCluster::run_command([ PatroniCluster::as_user(), @words ]); return $status == 0 || die "@said\n"; }
sub codes { my ($node) = @_; return join ' ', map { $_->{code} } @{ $node->rest('/overview')->{json}{health}{reasons} // [] }; }

sub setup
{
	my @words = @_;
	local @ENV{qw(PATRONI_POSTGRESQL_BIN_DIR PATRONI_POSTGRESQL_DATA_DIR PATRONI_POSTGRESQL_LISTEN PATRONI_RESTAPI_LISTEN)} =
	  ($ENV{PG_BINDIR}, "$base/staged", map { '127.0.0.1:' . PatroniCluster::free_port() } 1, 2);

	return join ' ', $cluster->patroni_ctl({ config => undef }, qw(setup --force), "$base/staging.yml", @words);
}

$cluster->start($one);
wait_for_backups($cluster, 1);

my $parent = PatroniCluster::make_directory("$base/mounted");
my $space = PatroniCluster::make_directory("$parent/space");
$one->sql("CREATE TABLESPACE space LOCATION '$space'");
backup($one);
$one->sql('DROP TABLESPACE space');
rmdir $space and chmod 0555, $parent or die "could not remove $space: $!\n";
like(setup(qw(--members 127.0.0.1 --from-backup), $repository), qr/^1 .*could not use directory "\Q$space\E" for a tablespace/s, 'setup --from-backup checks the tablespaces');
like(setup(), qr/^1 .*"\Q$space\E" for a tablespace/s, '... also on the nodes that get its file');
chmod 0755, $parent;
like(setup(), qr/^0 /, '... and accepts a directory that can be created');

my $label = backup($one);
rename "$repository/backup/$stanza/$label/bundle", "$base/bundle" or die "could not move the bundles: $!\n";
$two->start;
$cluster->wait_until_failover_ready;
like($two->log_text, qr/not cloning from the backup repository: cannot use backup $label: file \S+ is missing/, 'a new member does not clone an unusable backup');
rename "$base/bundle", "$repository/backup/$stanza/$label/bundle" or die "could not move the bundles: $!\n";

# The leader would archive a missing file again.
$cluster->switch_to($two);
my $history = $cluster->wait_for('the history file is archived', sub { (glob "$repository/archive/$stanza/*/00000002.history")[0] });
$one->stop;
chmod 0, $history;
remove_tree($one->{data_directory});
my $offset = $one->log_size;
$one->start;
$cluster->wait_until_streaming;
like(substr($one->log_text, $offset), qr/not cloning from the backup repository: could not read the history of timeline 2/, "... nor a usable one without the leader's history file");
chmod 0640, $history;
$one->stop;

# Another cluster has taken the repository over and was upgraded.  It seems to be inactive, but its timeout is long.
my $file = "$repository/backup/$stanza/patroni_bgw.owner";
$two->stop;
as_owner("$ENV{PG_BINDIR}/initdb", qw(-N -D), "$base/upgraded");
as_owner(qw(pgbackrest --no-config --no-online --log-level-file=off), "--lock-path=$base/upgraded", "--stanza=$stanza", "--pg1-path=$base/upgraded",
	"--repo1-path=$repository", 'stanza-upgrade');
PatroniCluster::spew($file, JSON::PP::encode_json({ %{ JSON::PP::decode_json(PatroniCluster::slurp($file)) }, members => {}, writer => 'elsewhere', timeout => 3600 }));
$two->start;
$cluster->wait_for_leader(is => $two);
$two->wait_for_sql('SELECT NOT pg_is_in_recovery()');
$cluster->wait_for('the member keeps its WAL', sub {
	$two->sql("SELECT pg_switch_wal() FROM pg_logical_emit_message(false, 'test', '')");
	return $cluster->key_json('members/node2')->{archive_failing} && codes($two) =~ /repository_not_owned/;
}, every_ms => 1000);
unlike($two->ctl('check'), qr/cannot archive|archiving fails/, 'the wait for the former owner is not also reported as a failure of archiving');
like($two->ctl(qw(backup enable --take-over --force)), qr/^0 .*backup \S+F is complete/s, 'a cluster of the former version can take the repository over');
done_testing();
