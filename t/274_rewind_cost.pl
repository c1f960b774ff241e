# A rewind copies neither the WAL that the member has nor unused segments, and a start waits for exiting backends.

use strict;
use warnings;

use IPC::SysV qw(shmat shmdt);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('rewind_cost', members => 2, dcs => { ttl => 10, retry_timeout => 2, maximum_lag_on_failover => 1 << 30 },
	parameters => { autovacuum => 'off', wal_keep_size => '1GB' });
$cluster->start;
$cluster->wait_for_leader->sql('CREATE TABLE t (i int)');

# In the second round the common WAL is on two timelines, and there are enough files for syncfs.
for my $round (1, 2)
{
	my $old = $cluster->leader;
	my $wal = "$old->{data_directory}/pg_wal";
	my @common = map { $old->sql("INSERT INTO t VALUES ($_); SELECT pg_walfile_name(pg_switch_wal())") } 1 .. 3;

	$old->sql('INSERT INTO t VALUES (4)');
	$cluster->wait_until_replayed;
	$cluster->wait_until_failover_ready;
	$old->freeze_senders;
	$old->sql('SET synchronous_commit = local; INSERT INTO t VALUES (1000)');

	# like a backend that is exiting, this process is attached and not recognizable as a server process
	my ($id) = (split /\n/, PatroniCluster::slurp("$old->{data_directory}/postmaster.pid"))[6] =~ /(\d+)$/;
	my $address = shmat($id, undef, 0) // die "shmat: $!";
	$old->kill9;
	my $new = $cluster->wait_for_leader(not => $old);
	my $unused = $new->sql('SELECT pg_walfile_name(pg_current_wal_lsn() + 1e9)');
	my $offset = $old->log_size;

	PatroniCluster::spew("$new->{data_directory}/pg_wal/$unused", '');
	PatroniCluster::spew("$old->{data_directory}/base/1/9000$_", '') for $round == 2 ? 1 .. 5000 : ();
	utime 1, 1, map { "$wal/$_" } @common;
	$old->start;
	$old->wait_for_log(qr/to release shared memory|pre-existing shared memory/, $offset);
	shmdt($address);
	$old->wait_for_log(qr/pg_rewind completed in/, $offset);
	$cluster->wait_until_streaming;
	$cluster->wait_until_replayed;

	unlike($old->log_text($offset), qr/pre-existing shared memory/, "$round: no start has failed");
	is(join(' ', map { (stat "$wal/$_")[9] // 'missing' } @common), '1 1 1', "$round: the common segments are there, and were not written");
	ok(!-e "$wal/$unused", "$round: an unused segment is not copied");
	ok(!-e "$old->{data_directory}.patroni-wal", "$round: the links are removed");
	is($old->sql('SELECT sum(i) FROM t'), 10 * $round, "$round: the member has the leader's rows");
}

done_testing();
