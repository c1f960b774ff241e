# "patroni_ctl adopt" gives a cluster another data directory, as pg_upgrade makes one, and the old one back: only when nobody
# runs, only that of the last leader, and whoever has other data is refused from then on.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('adopt', members => 2);
my ($node1, $node2) = $cluster->nodes;
my $new = "$node2->{directory}/new";

sub use_data
{
	my ($node, $directory) = @_;

	$node->{config}{postgresql}{data_dir} = $node->{data_directory} = $directory;
	$node->write_config;
}

sub adopt
{
	my ($what, $expected, $reason, @options) = @_;
	my ($status, $out, $err) = $cluster->patroni_ctl({ config => $node2->{yaml}, input => "n\n" }, 'adopt', @options);

	ok($status == $expected && "$out$err" =~ $reason, $what) or diag("$status $out $err");
}

$cluster->start;
$node1->sql('CREATE TABLE old AS SELECT 1 AS a');
$cluster->wait_until_replayed;
$cluster->edit_config({ maximum_lag_on_failover => 7654321 });
my ($status, undef, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), "$ENV{PG_BINDIR}/initdb", '-N', '-U', 'postgres', '-D', $new ],
	timeout => $PatroniCluster::default_timeout * 4);
is($status, 0, 'there is a new data directory') or diag($err);

adopt('nothing to do for a member that has the data of the cluster', 0, qr/already belongs to the cluster/, '--force');
use_data($node2, $new);
adopt('not while members run', 1, qr/member node1 is running: stop the supervisors of all members first/, '--force');
use_data($node2, "$node2->{directory}/data");

# node2 leads last, node1 lacks what was written then
is($node1->stop, 0, 'the leader is stopped');
$cluster->wait_for_leader(is => $node2)->sql('CREATE TABLE late AS SELECT 1 AS a');
$cluster->wait_for('that is in the history', sub { ($cluster->key('history') // '') =~ /node2/ });
is($node2->stop, 0, 'the other one as well');
use_data($node2, $new);
adopt('the first leader must not be upgraded', 1, qr/is not the last leader's: it ends on timeline 1, and node2 was the leader after timeline 1/,
	'--force', '--upgraded-from', "$node1->{directory}/data");
adopt('nor another cluster', 1, qr/is not a data directory of this cluster/, '--force', '--upgraded-from', $new);
my $offset = $node2->log_size;
$node2->start;
is($node2->wait_for_exit, 6, 'without adopt the new data is refused');
like($node2->log_text($offset), qr/HINT:  .*"patroni_ctl adopt"/, '... with what helps');
adopt('it asks', 1, qr/Aborted, nothing was changed/);
adopt('adopted', 0, qr/Done\./, '--force', '--upgraded-from', "$node2->{directory}/data");
adopt('once more: nothing to do', 0, qr/already belongs to the cluster/, '--force', '--upgraded-from', "$node2->{directory}/data");

$node1->start;
is($node1->wait_for_exit, 6, 'who has old data is refused');
$node2->start;
$cluster->wait_for_leader(is => $node2);
is($node2->sql("SELECT count(*) FROM pg_class WHERE relname IN ('old', 'late')"), 0, 'the new data directory leads');
is($cluster->key_json('config')->{maximum_lag_on_failover}, 7654321, 'with the configuration of the old cluster');

# --- the way back ---

is($node2->stop, 0, 'the new one is stopped');
use_data($node2, "$node2->{directory}/data");
adopt('the old one', 0, qr/will be lost/, '--force');
$node2->start;
$cluster->wait_for_leader(is => $node2);
$node1->start;
$cluster->wait_until_streaming;
$cluster->wait_until_replayed;
is($node1->sql('SELECT old.a + late.a FROM old, late'), 2, 'both members have everything again');

done_testing();
