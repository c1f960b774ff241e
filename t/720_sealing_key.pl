# Secrets in the DCS are sealed with a random key.  The configured password opens nothing, a removed node does not get the
# next key, and members that were down or are added do.  991_stored_secrets.pl tests the change from the configured key.

use strict;
use warnings;

use JSON::PP qw(decode_json);
use PatroniCluster;
use Sealing qw(configured_key reveals);
use Test::More;

my $cluster = PatroniCluster->new('sealing', commands => { timeout => 300 }, members => 3, dcs => { LONG_LEASE },
	config => sub { unshift @{ $_[1]{postgresql}{pg_hba} }, 'host all,replication all samehost scram-sha-256' });
my ($one, $two, $three) = $cluster->nodes;

sub rotate { my ($what) = @_; return $one->ctl(qw(rotate-password --force), $what); }
sub password { my ($node) = @_; return $node->ctl(qw(show-password replication)) =~ /^0 (\S+)/ ? $1 : die "no password\n"; }
sub file_of { my ($node, $suffix) = @_; return $node->{yaml} =~ s/\.\w+$/$suffix/r; }
sub key_of { my ($node) = @_; return decode_json(PatroniCluster::slurp(file_of($node, '.secrets')))->{key}; }
sub stop { my ($node) = @_; $node->stop; return $cluster->delete_key("members/$node->{name}"); }

sub streams
{
	my ($node, $what) = @_;

	return $cluster->soon($what, sub { $one->sql("SELECT state FROM pg_stat_replication WHERE application_name = '$node->{name}'") eq 'streaming' });
}

sub opens_state { my ($key) = @_; return reveals($key, $cluster->key_json('secrets')->{sealed}, password($one)); }
sub opens_config { my ($key) = @_; return reveals($key, $cluster->key_json('config')->{proxies}{pgbouncer}{password}, '"passwords"'); }

my $configured = configured_key($one->{passwords}{replication});

# --- the first key, while a member is down ---

$cluster->start($one, $two);
stop($two);
like(rotate('replication'), qr/^0 /, 'a password is rotated');

# any sealed text will do as a secret of the configuration
$cluster->edit_config({ proxies => { pgbouncer => { password => $cluster->key_json('secrets')->{sealed} } } });
ok(!opens_state($configured), 'the configured password opens nothing');
ok(opens_state(key_of($one)) && opens_config(key_of($one)), 'the random key does');
unlike($one->ctl('check'), qr/rotate-password key/, 'check asks for no other key');
unlike($one->sql('SELECT patroni.settings()') . $one->log_text, qr/${\ key_of($one)}/, 'the key is not shown');
$_->start for $two, $three;
streams($two, 'the member that was down has the password');
streams($three, 'and so has a new one with only the configuration file');

# --- a removal ---

$cluster->settle;
like($one->ctl(qw(node remove --force), $three->{name}), qr/^0 .*encrypted with a new key/s, 'a node is removed');
ok(!opens_state(key_of($three)) && !opens_config(key_of($three)), 'its key opens nothing');
like($three->ctl(qw(rotate-password key)), qr/^1 .*could not decrypt/s, 'nor does its identity');
ok(opens_state(key_of($two)) && opens_config(key_of($two)), 'the others have the new key');

# --- after "all", the configuration file is not enough ---

like(rotate('all'), qr/^0 /, 'all passwords are rotated');
stop($two);
unlink(map { file_of($two, $_) } qw(.secrets -node.identity)) == 2 or die "could not remove the files: $!\n";

my $offset = $one->log_size;

$two->start;
$cluster->wait_for('a grant', sub { $one->log_text($offset) =~ /sending the cluster's key/ });
like($one->ctl(qw(rotate-password --force --timeout 3 replication)), qr/^1 .*"$two->{name}" reports: could not decrypt/s, 'a node that has lost its files cannot open a grant');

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
