# On three hosts under pgbench, the three commands of docs/emergency.md bring back a dropped table, and a dropped database,
# from an encrypted repository.  No transaction fails, and no commit is lost.
# run as root

use strict;
use warnings;

use ManualCluster qw(create_cluster page section follow sql leader standbys settle);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $hosts = create_cluster('--backup-repository /var/lib/pgbackrest --encrypt');
my $primary = leader();
my $heading = 'A table or database was dropped';
my $contents = "\\connect shop\nSELECT count(*), sum(id), (SELECT count(*) FROM pg_indexes WHERE tablename = 'orders') FROM orders";

sub n_transactions { return sql($primary, 'SELECT count(*) FROM pgbench_history'); }

sub wait_for_load
{
	my $count = n_transactions();

	return $hosts->wait_for('pgbench commits', sub { n_transactions() > $count });
}

# Add a row that no backup has, and run the statement.  Returns the time and the contents before it.
sub accident
{
	my ($statement) = @_;

	sql($primary, "\\connect shop\nINSERT INTO orders DEFAULT VALUES");
	my @before = map { sql($primary, $_) } 'SELECT clock_timestamp() FROM pg_sleep(1)', $contents;

	sql($primary, $statement);
	wait_for_load();
	return @before;
}

sql($primary, "CREATE DATABASE shop;\n\\connect shop\nCREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders SELECT FROM generate_series(1, 1000)");
$hosts->on($primary, 'cd /; runuser -u postgres -- pgbench -iq && patroni_ctl backup now');
$hosts->on($primary, q{cd /; runuser -u postgres -- sh -c 'pgbench -n -c 2 -R 20 -T 3600 & echo $! > /tmp/pid; wait $!; echo "exit code $?"' > /tmp/pgbench 2>&1 < /dev/null &});
wait_for_load();

section('emergency', $heading);
for my $case ([ 'table', "\\connect shop\nDROP TABLE orders", '-t' ], [ 'database', 'DROP DATABASE shop', '--create' ])
{
	my ($what, $statement, $option) = @$case;
	my ($time, $expected) = accident($statement);

	follow($primary, 'patroni_ctl copy create', replace => [ '2026-12-24 10:00:00+00', $time ], prints => 'Success: copy "past" is running');
	follow($primary, "runuser -u postgres -- pg_dump $option");
	follow($primary, 'patroni_ctl copy remove');
	is(sql($primary, $contents), $expected, "the $what is back");
}
unlike(page('emergency')->left_out, qr/^$heading/m, 'no command of the section is left out');

my ($standby) = standbys();
my ($time, $expected) = accident("\\connect shop\nDROP TABLE orders");
my $output = $hosts->on($standby, "patroni_ctl copy create --database shop --time '$time'");
my ($printed) = $output =~ /dropped table:\n(.*)/;
note($output);
$hosts->on($standby, 'export PGPASSWORD=$(patroni_ctl show-password superuser);' . $printed =~ s/TABLE/orders/r);
is(sql($primary, $contents), $expected, 'the command that a standby prints works too');
$hosts->on($standby, 'patroni_ctl copy remove');

# SIGALRM ends the run as -T does.
wait_for_load();
$hosts->on($primary, 'kill -ALRM $(cat /tmp/pid)');
my $report = $hosts->wait_for('pgbench ends', sub { my $text = $hosts->on($primary, 'cat /tmp/pgbench'); $text =~ /exit code/ && $text });
my ($acknowledged) = $report =~ /actually processed: (\d+)/;
like($report, qr/number of failed transactions: 0 .*exit code 0/s, 'no transaction has failed');
is(n_transactions(), $acknowledged, "all $acknowledged commits are there");
settle();
is(leader(), $primary, 'the cluster is healthy, with the same primary');
done_testing();
