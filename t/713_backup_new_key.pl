# After the loss of all hosts, backups in S3 are restored with the configuration from before "backup enable --force",
# or with a saved access key that has been revoked since.

use strict;
use warnings;

use Backups qw(archive_segment small_wal);
use PatroniCluster;
use S3Server;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'SeaweedFS is not installed' unless PatroniCluster::program('weed');

# The only member of a running cluster with its own DCS.  All have the same name and passwords.
sub new_member
{
	my ($name) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, config => sub {
		$_[1]{scope} = $_[0]{cluster}{scope} = 'keys';
		$_[1]{bootstrap}{dcs}{backup}{owner_timeout} = 8;
		$_[1]{postgresql}{parameters}{unix_socket_directories} = "$_[0]{cluster}{base}/s";
		small_wal(@_);
	});

	$cluster->start;
	return ($cluster->nodes)[0];
}

sub with_key
{
	my ($id, $node, @words) = @_;
	local @ENV{qw(AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY)} = ($id, "$id secret");

	return $node->ctl(@words);
}

my $lost = new_member('lost');
my $s3 = S3Server->start($lost->{cluster}, old => 'old secret');
my $url = 's3://backups/demo?region=us-east-1&' . $s3->parameters;

$lost->sql('CREATE TABLE t AS SELECT 42');
like(with_key(old => $lost, qw(backup enable --force --repository), $url), qr/^0 .*backups are encrypted/s, 'an unattended command encrypts');

# The passphrase doubles as PgBouncer's password, because edit-config tells whether the members can decrypt a passphrase.
my $sealed = $lost->{cluster}->key_json('config')->{backup}{cipher_pass};
my %proxy = (host => '127.0.0.1', port => PatroniCluster::free_port(), database => 'app', username => 'patroni', password => $sealed);
like($lost->ctl(qw(edit-config --force), map { ('--set', "proxies.pgbouncer.instances.pool.$_=$proxy{$_}") } sort keys %proxy) . $lost->ctl(qw(backup now)),
	qr/^0 .*Success/s, 'a backup has the password of a proxy');
archive_segment($lost);
my $passphrase = $lost->ctl(qw(backup key));
$lost->stop;

# Without --force, a restore ends after its plan.
my $new = new_member('new');
like(with_key(old => $new, qw(restore --latest --force --repository), $url), qr/^1 .*passphrase is not known/s, "the cluster's passwords do not open the backups");
{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = $passphrase =~ s/^0 (\w+).*/$1/sr;
	like(with_key(old => $new, qw(restore --latest --repository), $url), qr/^Backup: /m, 'the passphrase and the access key do');
	like(with_key(old => $new, qw(backup enable --force --repository), $url), qr/^1 .*belongs to another cluster.*restore --latest/s, 'an empty cluster is told to restore them');
}

PatroniCluster::spew("$new->{directory}/patroni.backup", PatroniCluster::slurp("$lost->{directory}/patroni.backup"));
like(with_key(other => $new, qw(restore --latest)), qr/^Backup: .*using the saved access key/ms, 'a key for something else does not displace the saved one');
$s3->replace_keys(new => 'new secret');
like($new->ctl(qw(restore --latest --force)), qr/^1 .*403.*AWS_ACCESS_KEY_ID/s, 'for a revoked key, the hint says how to give another');
like(with_key(new => $new, qw(restore --latest --force)), qr/^0 /, '... which is used');
is($new->sql('TABLE t'), 42, 'the data is back');
like($new->ctl(qw(backup now)), qr/^0 /, '... and backups continue with the new key');
is($new->ctl(qw(backup key)), $passphrase, '... and the same passphrase');
my $recovered = $new->{cluster}->key_json('config')->{proxies}{pgbouncer}{instances}{pool}{password};
like($new->ctl(qw(edit-config --force --set), "backup.cipher_pass=$sealed"), qr/^1 .*could not decrypt a secret/s, "the lost cluster's key is not known");
like($new->ctl(qw(edit-config --force --set), "backup.cipher_pass=$recovered"), qr/^0 /, "... but the proxy's password is");

$s3->replace_keys(newer => 'newer secret');
like(with_key(newer => $new, qw(backup enable --force)), qr/^0 /, 'a running cluster gets a key as the hint says');
done_testing();
