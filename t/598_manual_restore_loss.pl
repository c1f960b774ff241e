# A host is lost during a restore, and the manual's commands bring the quick start's cluster back with the data that it names.
# run as root

use strict;
use warnings;

use ManualCluster qw(create_cluster expect_nodes section fetch follow sql leader standbys settle);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $hosts = create_cluster('--backup-repository /var/lib/pgbackrest');
my $programs = '/usr/lib/postgresql/' . Hosts::major();
my $hold_file = '/var/lib/postgresql/' . Hosts::major() . '/demo.patroni-hold';

# With /tmp/wait-in-recover or /tmp/wait-in-start, the server of that phase never starts.
$hosts->on($_, "mkdir $programs/real && cp $programs/bin/postgres $programs/real && install /dev/stdin $programs/bin/postgres",
	input => <<"END_OF_TEXT") for 1 .. 3;
#!/bin/sh
if [ -e $hold_file ]; then phase=recover; touch /tmp/was-held; elif [ -e /tmp/was-held ]; then phase=start; fi
if [ "\$1" = -D ] && [ -e /tmp/wait-in-\$phase ]; then touch /tmp/waiting; sleep infinity; fi
exec $programs/real/postgres "\$@"
END_OF_TEXT

sql(leader(), 'CREATE TABLE commits AS SELECT 1');
$hosts->on(1, 'patroni_ctl backup now');
my $restore = sprintf q{patroni_ctl restore --force --timeout 40 --time '%s'}, sql(leader(), 'SELECT clock_timestamp() FROM pg_sleep(1)');
sql(leader(), 'INSERT INTO commits VALUES (2)');

# Restore on a standby, power it off in that phase, and cancel on the primary's host.  Returns both, and the report.
sub lose_in_phase
{
	my ($phase) = @_;
	my ($other, $lost) = (leader(), standbys());

	$hosts->on($lost, "rm -f /tmp/was-held; touch /tmp/wait-in-$phase; $restore > /tmp/output 2>&1 < /dev/null &");
	$hosts->wait_for("phase $phase has begun", sub {
		${ $_[0] } = PatroniCluster::slurp($hosts->path($lost, '/tmp/output'));
		return -e $hosts->path($lost, '/tmp/waiting');
	});
	$hosts->power_off($lost);
	unlink map { $hosts->path($lost, "/tmp/$_") } 'waiting', "wait-in-$phase";
	expect_nodes(grep { $_ != $lost } 1 .. 3);
	follow($other, 'patroni_ctl restore --cancel');
	return $lost, $other, $hosts->run_on($other, fetch('patroni_ctl restore'));
}

sub rejoin
{
	my ($lost, $expected) = @_;

	$hosts->boot($lost);
	expect_nodes(1 .. 3);
	settle();
	is(sql($_, 'TABLE commits'), $expected, "host $_ has the expected rows") for 1 .. 3;
	return;
}

section('restore', 'If it fails or is interrupted');
my ($lost, $other, $report) = lose_in_phase('recover');
like($report, qr/^1 .*canceled by an operator. Member "10.0.0.$lost" has not returned/s, 'lost during the recovery: the restore is canceled');
sql(leader(), 'INSERT INTO commits VALUES (3)');
rejoin($lost, "1\n2\n3");

($lost, $other, $report) = lose_in_phase('start');
like($report, qr/^1 .*Run "patroni_ctl resume", and restore again/s, 'lost after the recovery: the restore ends with instructions');
$hosts->on($other, 'patroni_ctl resume');
like($hosts->on($other, $restore), qr/Success: the cluster is restored/, 'the restore succeeds on another node');
sql(leader(), 'INSERT INTO commits VALUES (4)');
rejoin($lost, "1\n4");

done_testing();
