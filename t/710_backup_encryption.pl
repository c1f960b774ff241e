# The passphrase of a repository is chosen, found again and never lost, and edit-config tries changed options.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use Digest::SHA qw(sha256_hex);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my %path;
my $cluster = PatroniCluster->new('cipher', members => 1, dcs => { LONG_LEASE }, config => sub {
	$path{$_} //= PatroniCluster::make_directory("$_[0]{cluster}{base}/$_") for qw(plain new existing derived rotated);
	$_[1]{bootstrap}{dcs}{backup} = { repository => $path{plain}, interval => 0, options => { 'compress-type' => 'none' } };
	small_wal(@_);
});
my ($node) = $cluster->nodes;
my $row = 'a confidential row';
my $passphrase = q{it's #1 = "mine"};

sub enable { my ($name, @more) = @_; return $node->ctl(qw(backup enable --force --repository), $path{$name}, @more); }
sub edit { my ($change) = @_; return $node->ctl(qw(edit-config --force --set), "backup.$change"); }
sub files_with_row { my ($name) = @_; return (PatroniCluster::run_command([ qw(grep -rlF), $row, $path{$name} ]))[1]; }

$cluster->start;
wait_for_backups($cluster, 1);
$node->sql("CREATE TABLE t AS SELECT '$row'::text");
like(enable('plain'), qr/^0 /, 'an unencrypted repository is continued');
like(files_with_row('plain'), qr{/backup/}, '... and has the text of a row');
like($node->ctl(qw(backup key)), qr/^1 .*not encrypted/s, '... but no passphrase');
like(enable(qw(plain --encrypt)), qr/^1 .*pgBackRest cannot change that.*--repository/s, '... and cannot get one');

my $config = $cluster->key('config');
like(edit('options.compress-type=zstd'), qr/^1 .*"node1" could not use.*'zstd' is not allowed/s, 'an invalid value of an option is refused');
like(edit('options.repo1-retention-diff=0'), qr/^1 .*out of range/s, '... also if only backups use it');
like(edit('options.backup-standby=y'), qr/^1 .*every backup fail/s, '... and an option that cannot work');
like(edit("options.repo2-path=$path{new}"), qr/^1 .*use one repository/s, '... and a second repository');
like(edit('options.proces-max=2'), qr/^1 .*invalid option 'proces-max'/s, '... and an unknown one');
is($cluster->key('config'), $config, '... and nothing is changed');
chmod 0, $path{plain};
like(edit('options.process-max=2'), qr/^0 .*also unusable without the change/s, 'an outage of the repository does not prevent a change');
chmod 0700, $path{plain};

$node->sql($_) for "ALTER SYSTEM SET archive_command = 'true'", 'SELECT pg_reload_conf()';
like(enable(qw(new --encrypt)), qr/^1 .*archive_command/s, 'enable fails after it has created an encrypted stanza');
$node->sql($_) for 'ALTER SYSTEM RESET archive_command', 'SELECT pg_reload_conf()';
like(enable(qw(new --encrypt)), qr/^0 .*CANNOT BE RESTORED without.*Success/s, '... and can be repeated');
is(files_with_row('new'), '', 'that repository does not have the text');
like(my $generated = $node->ctl(qw(backup key)), qr/^0 [0-9a-f]{64} $/, 'its passphrase is printed');
like(edit('cipher_pass=null'), qr/^1 .*could not decrypt/s, '... and cannot be removed');
like(enable('plain'), qr/^1 .*--no-encrypt/s, 'encryption does not end silently');

{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = $passphrase;
	my ($status, @said) = PatroniCluster::run_command([ PatroniCluster::as_user(), qw(pgbackrest --no-config --no-online --log-level-file=off),
			"--lock-path=$node->{directory}", "--stanza=$cluster->{scope}", "--pg1-path=$node->{data_directory}", "--repo1-path=$path{existing}",
			qw(--repo1-cipher-type=aes-256-cbc stanza-create) ]);

	is($status, 0, 'an encrypted stanza is created by hand') or diag @said;
}
like(enable('existing'), qr/^1 .*passphrase is not known.*PGBACKREST_REPO1_CIPHER_PASS/s, 'it needs its passphrase');
{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = 'wrong';
	like(enable('existing'), qr/^1 .*could not decrypt/s, 'a wrong one is refused');
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = $passphrase;
	like(enable('existing'), qr/^0 .*Success.*still need the former passphrase/s, 'with the right one, it is continued');
}
like($node->ctl(qw(backup verify)), qr/^0 /, '... and verified');
unlike(join('', (map { $cluster->key($_) } qw(config backup)), $node->log_text, $node->rest('/overview')->{content}), qr/it's #1/,
	'the passphrase is not in the DCS, the log or the REST API');
like(enable('new'), qr/^0 /, 'the cluster returns to its former repository');
is($node->ctl(qw(backup key)), $generated, '... whose passphrase it has kept');
like($node->ctl(qw(restore --latest --force)), qr/^0 /, 'the cluster is restored');
like(enable('existing'), qr/^0 /, '... and still has the passphrase of its other repository');
like(enable('new'), qr/^0 /, '... and returns again');

# Version 1.8 derived the passphrase of an unattended command from the DCS password.
my (undef, $key) = PatroniCluster::run_command([ qw(openssl kdf -keylen 32), (map { ('-kdfopt', $_) } "pass:$node->{config}{raft}{password}",
			'salt:patroni_bgw seal', qw(n:16384 r:8 p:1)), 'SCRYPT' ]);
my $derived = sha256_hex('patroni_bgw backup passphrase ' . lc($key =~ s/\W//gr));
unlike($generated, qr/$derived/, 'the passphrase of an unattended command is not derived from a password');
{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = $derived;
	like(enable('derived'), qr/^0 /, 'a repository has a derived passphrase');
}
like($node->ctl(qw(rotate-password dcs --force)), qr/^0 /, 'the password that it was derived from is retired');
like(enable('derived'), qr/^0 .*Success.*a retired password yields the passphrase/s, '... which leaves the repository usable, with a warning');

my $read_only = PatroniCluster::make_directory("$cluster->{base}/read_only");
system('cp', '-p', (grep { -f } glob "$node->{directory}/patroni*"), $read_only) == 0 or die "could not copy the configuration\n";
chmod 0500, $read_only;
my $unstored = $cluster->run_on($node, qw(patroni_ctl -c), $node->{yaml} =~ s/.*\//$read_only\//r,
	qw(backup enable --force --repository), $path{rotated});
chmod 0700, $read_only;
like($unstored, qr/^1 .*cannot store a new passphrase.*PGBACKREST_REPO1_CIPHER_PASS/s, 'a script gets no passphrase that nobody would have');

my $saved = $node->{yaml} =~ s/[.]\w+$/.backup/r;
unlink $saved and mkdir $saved or die "could not block $saved: $!\n";
my $said = enable('rotated');
my ($random) = $node->ctl(qw(backup key)) =~ /^0 ([0-9a-f]{64})/ or die "there is no passphrase\n";

isnt($random, $derived, 'a new repository gets another passphrase');
like($said, qr/^0 (?!.*It is stored).*NOT STORED/s, 'one that could not be stored is not said to be');
unlike($said, qr/$random/, '... and is not printed without a terminal');
done_testing();
