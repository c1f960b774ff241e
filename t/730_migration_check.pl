# The checks that the packages run before a change from Patroni or back, and the name "patroni".

use strict;
use warnings;

use File::Path qw(make_path);
use File::Temp ();
use PatroniCluster;
use Test::More;

my $base = File::Temp::tempdir(CLEANUP => 1);
my $patroni = "$base/patroni";

make_path(map { "$base/$_" } qw(data bin lib));
symlink $ENV{PATRONI_CTL} =~ s/ctl$/supervisor/r, $patroni or BAIL_OUT("symlink: $!");

# The exit code and the messages for a node that differs from a suitable one in %change.
sub check
{
	my ($direction, %change) = @_;
	my %node = (dcs => 'etcd3: {host: 127.0.0.1}', access => 'allowlist: [10.0.0.1]', major => 15, dynamic => '{"ttl": 30}',
		libraries => [qw(plpgsql patroni_bgw)], %change);

	unlink glob "$base/lib/*";
	PatroniCluster::spew("$base/lib/$_.so", '') for @{ $node{libraries} };
	PatroniCluster::spew("$base/data/PG_VERSION", "$node{major}\n");
	PatroniCluster::spew("$base/data/patroni.dynamic.json", $node{dynamic});
	PatroniCluster::spew("$base/patroni.yml", <<"END_OF_TEXT");
scope: demo
name: node1
$node{dcs}
restapi: {listen: '10.0.0.1:8008', $node{access}}
postgresql:
  listen: 10.0.0.1:5432
  data_dir: $base/data
  bin_dir: $base/bin
  authentication: {replication: {username: replicator}}
END_OF_TEXT
	my ($status, $out, $err) = PatroniCluster::run_command([ $patroni, "--check-$direction", "$base/patroni.yml" ]);

	return "$status $out$err";
}

like((PatroniCluster::run_command([ $patroni, '--version' ]))[1], qr/^patroni 4\.\d+\.\d+$/, "the version has Patroni's form");
for my $direction (qw(migration rollback))
{
	is(check($direction), '0 ', "$direction: a suitable node");
	like(check($direction, dcs => ''), qr/^1 .*no DCS/s, "$direction: an invalid file");
	like(check($direction, dynamic => '{"pause": true}'), qr/^1 .*maintenance mode/s, "$direction: a paused cluster");
	like(check($direction, dcs => "raft: {self_addr: '10.0.0.1:2222', data_dir: $base/raft, password: secret}"), qr/^1 .*cannot share/s, "$direction: raft");
}
like(check('migration', major => $_), qr/^1 .*is not supported/s, "PostgreSQL $_") for 9.6, 14;
like(check('migration', libraries => ['plpgsql']), qr/^1 .*is not installed/s, 'a missing library');
like(check('migration', libraries => []), qr/^0 .*could not find/s, 'an unknown layout is only a warning');
like(check('migration', access => $_), qr/^0 .*until restapi.authentication/s, "no access control: $_")
  for 'allowlist: []', 'allowlist_include_members: false';
is(check('migration', access => $_), '0 ', "access control: $_") for 'authentication: {username: a, password: b}', 'allowlist_include_members: true';
like(check('rollback', dynamic => '{"heartbeat_timeout": "2s"}'), qr/^1 .*ignores heartbeats/s, 'heartbeats prevent a rollback');
is(check('rollback', dynamic => '{"heartbeat_timeout": 0, "pause": false}'), '0 ', 'unless they are off');
like(check('rollback', dynamic => '{"synchronous_mode": "quorum"}'), qr/^0 .*before 4.0/s, 'quorum commit is a warning');

done_testing();
