# Secrets in the DCS are sealed with a random key.  What release 1.3.0 sealed is migrated, the configured password opens
# nothing new, a removed node does not get the next key, and members that were down or are added do.

use strict;
use warnings;

use JSON::PP qw(decode_json);
use PatroniCluster;
use Test::More;
use TwoReleases;

plan skip_all => 'release 1.3.0 was not built' unless use_old_release('1.3.0');

my $cluster = PatroniCluster->new('sealing', commands => { timeout => 300 }, members => 3, dcs => { LONG_LEASE },
	config => sub { use_own_server(@_); unshift @{ $_[1]{postgresql}{pg_hba} }, 'host all,replication all samehost scram-sha-256' });
my ($one, $two, $three) = $cluster->nodes;

sub rotate { my ($what) = @_; return installed_ctl($one, qw(rotate-password --force), $what); }
sub password { my ($node) = @_; return installed_ctl($node, qw(show-password replication)) =~ /^0 (\S+)/ ? $1 : die "no password\n"; }
sub file_of { my ($node, $suffix) = @_; return $node->{yaml} =~ s/\.\w+$/$suffix/r; }
sub key_of { my ($node) = @_; return decode_json(PatroniCluster::slurp(file_of($node, '.secrets')))->{key}; }
sub stop { my ($node) = @_; $node->stop; return $cluster->delete_key("members/$node->{name}"); }

sub streams
{
	my ($node, $what) = @_;

	return $cluster->soon($what, sub { $one->sql("SELECT state FROM pg_stat_replication WHERE application_name = '$node->{name}'") eq 'streaming' });
}

# Does the key reveal the text?  Without the check of its tag, GCM is counter mode.
sub reveals
{
	my ($key, $sealed, $text) = @_;
	my ($nonce, $box) = $sealed =~ /^sealed:1:(.{24})(.*)/ or die "not sealed: $sealed\n";
	my ($status, $plain) = PatroniCluster::run_command([ qw(openssl enc -d -aes-256-ctr -K), $key, '-iv', "${nonce}00000002" ], input => pack 'H*', $box);

	die "openssl has failed\n" if $status != 0;
	return index($plain, $text) >= 0 ? 1 : 0;
}

sub opens_state { my ($key) = @_; return reveals($key, $cluster->key_json('secrets')->{sealed}, password($one)); }
sub opens_config { my ($key) = @_; return reveals($key, $cluster->key_json('config')->{proxies}{pgbouncer}{password}, '"passwords"'); }

my $configured = (PatroniCluster::run_command([ qw(openssl kdf -keylen 32),
			(map { ('-kdfopt', $_) } "pass:$one->{passwords}{replication}", 'salt:patroni_bgw seal', qw(n:16384 r:8 p:1)), 'SCRYPT' ]))[1] =~ s/\W//gr;

# --- release 1.3.0 ---

$cluster->start_etcd;
start_with($one, 'old');
$cluster->wait_for_leader;
like(rotate('replication'), qr/^0 /, 'the old release rotates a password');

# any text that it has sealed will do as a secret of the configuration
$cluster->edit_config({ proxies => { pgbouncer => { password => $cluster->key_json('secrets')->{sealed} } } });
ok(opens_state($configured) && opens_config($configured), 'the configured password opens its secrets');
start_with($two, 'new');
streams($two, 'the new release reads them');
like(installed_ctl($two, qw(rotate-password key)), qr/^1 .*"$one->{name}" does not run patroni_bgw 1\.4/s, 'and keeps them readable for the old one');

# --- the migration, while a member is down ---

stop($two);
$one->stop;
start_with($one, 'new');
$cluster->wait_for_leader;
like(installed_ctl($one, 'check'), qr/rotate-password key/, 'check asks for the migration');
like(installed_ctl($one, qw(check --format=json)), qr/"secrets_not_migrated"/, '... with its code');
like(rotate('replication'), qr/^0 /, 'the new release rotates the password');
ok(!opens_state($configured) && !opens_config($configured), 'the configured password opens nothing');
ok(opens_state(key_of($one)) && opens_config(key_of($one)), 'the random key does');
unlike(installed_ctl($one, 'check'), qr/rotate-password key/, 'check is content');
unlike($one->sql('SELECT patroni.settings()') . $one->log_text, qr/${\ key_of($one)}/, 'the key is not shown');
start_with($_, 'new') for $two, $three;
streams($two, 'the member that was down has the password');
streams($three, 'and so has a new one with only the configuration file');

# --- a removal ---

$cluster->settle;
like(installed_ctl($one, qw(node remove --force), $three->{name}), qr/^0 .*encrypted with a new key/s, 'a node is removed');
ok(!opens_state(key_of($three)) && !opens_config(key_of($three)), 'its key opens nothing');
like(installed_ctl($three, qw(rotate-password key)), qr/^1 .*could not decrypt/s, 'nor does its identity');
ok(opens_state(key_of($two)) && opens_config(key_of($two)), 'the others have the new key');

# --- after "all", the configuration file is not enough ---

like(rotate('all'), qr/^0 /, 'all passwords are rotated');
stop($two);
unlink(map { file_of($two, $_) } qw(.secrets -node.identity)) == 2 or die "could not remove the files: $!\n";

my $offset = $one->log_size;

start_with($two, 'new');
$cluster->wait_for('a grant', sub { $one->log_text($offset) =~ /sending the cluster's key/ });
like(installed_ctl($one, qw(rotate-password --force --timeout 3 replication)), qr/^1 .*"$two->{name}" reports: could not decrypt/s, 'a node that has lost its files cannot open a grant');

# --- all nodes have lost their files, and the key "secrets" is deleted by hand ---

$_->stop for $one, $two;
$cluster = PatroniCluster->new('anew', commands => { timeout => 300 }, members => 2, dcs => { LONG_LEASE });
($one, $two) = $cluster->nodes;
$cluster->start;
$cluster->settle;
like($one->ctl(qw(rotate-password --force key)), qr/^0 /, 'another cluster gets a key');

my $lost_keys = $cluster->key_json('secrets')->{sealed_keys};

stop($_) for $two, $one;
unlink(map { (file_of($_, '.secrets'), file_of($_, '-node.identity')) } $one, $two) == 4 or die "could not remove the files: $!\n";
$cluster->delete_key('secrets');
$one->start;
$cluster->wait_for_leader;
like($one->ctl(qw(rotate-password --force key)), qr/^0 /, 'a new key is created');
is(join(' ', grep { $lost_keys->{$_} } keys %{ $cluster->key_json('secrets')->{sealed_keys} }), '', '... and sealed for no lost node key');

done_testing();
