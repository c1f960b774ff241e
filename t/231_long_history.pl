# A cluster on timeline 10,001 clones a standby, switches over, fails over and
# publishes its history.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $timeline = 10_001;
my $cluster = PatroniCluster->new('history', members => 2, dcs => { ttl => 10, retry_timeout => 3 });
my ($first, $other) = $cluster->nodes;

$cluster->start($first);
$first->stop;

sub run_program
{
	my ($name, @arguments) = @_;
	my ($status, undef, $err) = PatroniCluster::run_command(
		[ PatroniCluster::as_user(), ($ENV{PG_BINDIR} ? "$ENV{PG_BINDIR}/" : '') . $name, @arguments ]);

	$status == 0 or die "$name failed: $err";
	return;
}

run_program('pg_resetwal', '-l', sprintf('%08X%08X%08X', $timeline, 0, 16), $first->{data_directory});
PatroniCluster::spew(sprintf('%s/pg_wal/%08X.history', $first->{data_directory}, $timeline),
	join "\n", map { sprintf "%d\t0/%X\tno recovery target specified\n", $_, 0x8000000 + 8 * $_ } 1 .. $timeline - 1);

# pg_resetwal leaves wal_level = minimal in pg_control, with which no standby starts.
run_program('postgres', '--single', '-D', $first->{data_directory}, '-c', 'shared_preload_libraries=', 'postgres');

sub last_ended { return ($cluster->key_json('history') // [ [0] ])->[-1][0]; }

$first->start;
$cluster->wait_for_leader;
$timeline++;    # the server was started as a standby and promoted
$cluster->is_soon(\&last_ended, $timeline - 1, 'the history is published');
is(scalar @{ $cluster->key_json('history') }, 1024, 'with the newest timelines');
ok($first->wait_for_log(qr/has room for the newest 1024 of 10001 timelines/, 0, or_undef => 1), 'which is logged');

$other->start;
$cluster->wait_until_published;
$cluster->switch_to($other);
$cluster->wait_until_published;
$cluster->is_soon(\&last_ended, $timeline, 'a switchover is added to the history');

$other->sql('CREATE TABLE t (i int)');
$cluster->wait_until_replayed;
kill 'KILL', $other->postmaster_pid;
$cluster->wait_for_leader(is => $first);
$first->sql('INSERT INTO t VALUES (1)');
$cluster->wait_until_streaming;
$cluster->is_soon(sub { ($other->try_sql('SELECT i FROM t'))[1] }, 1, 'a crashed primary follows its successor');
$cluster->is_soon(\&last_ended, $timeline + 1, 'a failover is added to the history');
is(join(',', map { $_->[4] } @{ $cluster->key_json('history') }[ -2, -1 ]), 'node2,node1', 'with the names of the new leaders');

done_testing();
