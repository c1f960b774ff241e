# patroni_ctl rotate-password with an external etcd and a role for pg_rewind.  A pause is refused, and a member that
# cannot take part stops the command before anything has changed.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('rotate', commands => { timeout => 300 }, members => 1, dcs => { LONG_LEASE },
	config => sub { unshift @{ $_[1]{postgresql}{pg_hba} }, 'host all,replication all samehost scram-sha-256' });
my ($node) = $cluster->nodes;
my $key = $node->{yaml} =~ s/\.\w+$/-node.identity/r;

sub logs_in
{
	my ($password) = @_;

	return (PatroniCluster::run_command([ 'psql', "host=$node->{host} port=$node->{port} dbname=postgres user=rewinder password=$password", '-Xc', 'SELECT' ]))[0] == 0;
}

$cluster->start;
like($node->ctl(qw(rotate-password --force dcs)), qr/^1 .*no password for "dcs"/s, 'the credentials of an external DCS are not changed');
$cluster->edit_config({ pause => JSON::PP::true });
like($node->ctl(qw(rotate-password --force all)), qr/^1 .*is paused/s, 'a pause is refused');
is($cluster->key('secrets'), undef, 'and nothing is written');
$cluster->edit_config({ pause => undef });

PatroniCluster::spew($key, 'damaged');
like($node->ctl(qw(rotate-password --force --timeout 1 rewind)), qr/^1 .*timed out.*"$node->{name}"/s, 'a member with a damaged key is named');
$node->wait_for_log(qr/is unusable; remove it/);
ok(logs_in($node->{passwords}{rewind}), 'and the password is unchanged');
unlink $key or die "could not remove $key: $!";

$node->sql(q{ALTER ROLE replicator VALID UNTIL '2020-01-01'});
my ($remedy) = $node->ctl(qw(rotate-password --force replication)) =~ /^1 .*expired password.*(ALTER ROLE .*')/s;

ok($remedy, 'an expired password is refused, with a remedy') and $node->sql($remedy);
is($cluster->key_json('secrets')->{request}, undef, 'and no rotation is left unfinished');

like($node->ctl(qw(rotate-password --force all)), qr/^0 .*rewind: the password is changed/s, 'then all passwords are changed');
like(join(' ', $cluster->run_supervisor('--check-rollback', $node->{yaml})), qr/^1 .*superuser, replication, rewind: the password was rotated/s,
	'the check before a rollback names them');
ok(logs_in($node->ctl(qw(show-password rewinder)) =~ /^0 (\w+)/), 'the new one works');
ok(!logs_in($node->{passwords}{rewind}), 'and the old one does not');

done_testing();
