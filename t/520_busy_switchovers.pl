# Switchovers in a row under pgbench succeed at the first request, with the default maximum_lag_on_failover.  Each is
# requested as soon as the last one has ended, while its candidate, the former primary, is still starting.
#
# PATRONI_TEST_LONG=1 makes twenty at scale 100 instead of three at scale 1.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my ($count, $scale) = $ENV{PATRONI_TEST_LONG} ? (20, 100) : (3, 1);
my $cluster = PatroniCluster->new('busy', members => 2, dcs => { LONG_LEASE, maximum_lag_on_failover => undef },
	config => sub { $_[1]{restapi}{allowlist} = ['127.0.0.0/8'] });

$cluster->start;
my $primary = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;
my $conninfo = sub { return "host=$cluster->{sockets} port=$_[0]{port} user=postgres dbname=postgres" };

is($cluster->key_json('config')->{maximum_lag_on_failover} // 1_048_576, 1_048_576, 'the lag limit is the default');
my ($status, undef, $err) =
  PatroniCluster::run_command([ PatroniCluster::as_user(), qw(pgbench -i -q -s), $scale, $conninfo->($primary) ], timeout => 900);
is($status, 0, "pgbench -i -s $scale succeeds") or die $err;
$cluster->wait_until_replayed;

my @interfaces = (
	[ REST => sub {
		return $primary->rest('/switchover', method => 'POST', timeout => 120,
			body => { leader => $primary->{name}, candidate => $standby->{name} })->{content};
	} ],
	[ SQL => sub {
		return join ' ', ($primary->try_sql("SELECT patroni.switchover('$standby->{name}', timeout => '3 min')", timeout => 240))[ 1, 2 ];
	} ],
	[ patroni_ctl => sub { return join ' ', ($cluster->patroni_ctl({ timeout => 120 }, 'switchover', '--force'))[ 1, 2 ] } ],
);

# A session on the primary may be terminated before it is answered, and REST stops waiting after 20 s.  Neither is a refusal.
my $accepted = qr/Successfully switched over|accepted|57P01|closed the connection|status unknown/;

sub start_load
{
	my $before = $primary->sql('SELECT count(*) FROM pgbench_history');

	$cluster->run_beside('pgbench', [ qw(pgbench -n -N -c4 -T 3600), $conninfo->($primary) ]);
	$primary->wait_for_sql("SELECT count(*) > $before + 20 * $scale FROM pgbench_history");
	return;
}

sub finish_switchover
{
	my ($what, $response) = @_;

	like($response, $accepted, "$what succeeds at the first request") or die "refused\n";
	$cluster->wait_for_leader(is => $standby, timeout => 180);
	($primary, $standby) = ($standby, $primary);
	return;
}

for my $number (1 .. $count)
{
	my ($name, $request) = @{ $interfaces[ ($number - 1) % @interfaces ] };

	start_load();
	my $begin_us = PatroniCluster::now_us();
	finish_switchover("switchover $number, by $name,", $request->());
	note(sprintf 'it took %.1f s', (PatroniCluster::now_us() - $begin_us) / 1e6);
	$cluster->stop_beside('pgbench');
}

# --- a candidate that is far behind and does not receive anything for a while ---

$cluster->settle;
my $receiver = $standby->sql('SELECT pid FROM pg_stat_wal_receiver');
my $offset = $primary->log_size;

kill 'STOP', $receiver;
$primary->sql("SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'filler', repeat('x', 20 * 1024 * 1024))");
my $response = $primary->sql("SELECT patroni.switchover('$standby->{name}', wait => false, timeout => '3 min')");
$primary->wait_for_log(qr/waiting for "$standby->{name}" to replay \d+ MB of WAL/, $offset);
is($primary->sql('SELECT pg_is_in_recovery()'), 'f', 'the primary runs while the candidate is behind');
kill 'CONT', $receiver;
finish_switchover('a switchover to a candidate that lags', $response);

unlike(join(q{}, map { $_->log_text } $cluster->nodes), qr/switchover is not possible|running pg_rewind/,
	'no switchover was refused, and no member diverged');

done_testing();
