# An old primary with WAL that nobody else has comes back through pg_rewind; one
# without such WAL comes back without.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# ttl also limits how long the senders may be frozen: after it, a standby is no longer synchronous.
my $cluster = PatroniCluster->new('rewind', dcs => { ttl => 10, retry_timeout => 2 });
$cluster->start;
$cluster->wait_for_leader->sql("CREATE TABLE t (what text); INSERT INTO t VALUES ('everywhere')");
$cluster->wait_until_replayed;

# Write what only the leader has, and lose it.
sub diverge
{
	my ($what) = @_;
	my $old = $cluster->leader;

	$old->freeze_senders;
	$old->sql("SET synchronous_commit = local; INSERT INTO t VALUES ('$what'); CHECKPOINT;"
		  . " CREATE TABLE only_on_$old->{name} AS SELECT generate_series(1, 10000) AS i");
	$old->kill9;
	my $new = $cluster->wait_for_leader(not => $old);
	is($new->sql("SELECT count(*) FROM t WHERE what = '$what'"), '0', 'only the old primary had it');
	$new->sql("INSERT INTO t VALUES ('after $what')");
	return ($old, $new);
}

for my $round (1 .. 2)
{
	my ($old, $new) = diverge("lost $round");
	my $offset = $old->log_size;

	# after a reboot, another process of the same user may have the PID that the lock files name
	for my $lock ($round == 2 ? ("$old->{data_directory}/postmaster.pid", "$cluster->{sockets}/.s.PGSQL.$old->{port}.lock") : ())
	{
		PatroniCluster::spew($lock, PatroniCluster::slurp($lock) =~ s/\A\d+/$$/r);
	}
	$old->start;
	$cluster->wait_until_failover_ready;
	unlike($old->log_text($offset), qr/lock file .* already exists/, "round $round: stale lock files are no obstacle");
	like($old->log_text($offset), qr/rewind/, "round $round: the old primary was rewound");
	$cluster->wait_until_replayed;
	is($old->sql("SELECT string_agg(what, ', ' ORDER BY what) FROM t"), $new->sql("SELECT string_agg(what, ', ' ORDER BY what) FROM t"),
		"round $round: and has what the new one has");
	is($old->sql("SELECT count(*) FROM pg_class WHERE relname LIKE 'only_on_%'"), '0', "round $round: and nothing else");
}

# --- one that is interrupted ---

# In the place of pg_rewind: stops and waits before it changes anything, or after
# it has emptied the files that it is about to copy, or gets out of the way.  With "refused",
# one run of the real program uses a port on which nothing listens.
my $control = "$cluster->{base}/rewind";
PatroniCluster::spew("$cluster->{base}/pg_rewind", <<"END");
#!/bin/sh
case "\$(cat $control)" in
	before) echo "pg_rewind: reading source file list" ;;
	after)
		echo "pg_rewind: need to copy 9 MB (total source directory size is 99 MB)"
		while [ "\$1" != -D ]; do shift; done
		truncate -s 0 "\$2"/pg_wal/0* "\$2"/pg_xact/* ;;
	refused)
		echo 'go on' > $control
		for word; do case \$word in --source-server=*) source=\$word ;; esac; done
		exec pg_rewind "\$@" "\$source port=1" ;;
	*) exec pg_rewind "\$@" ;;
esac
touch $control.waits
while [ -e $control.waits ]; do sleep 0.05; done
exit 1
END
chmod 0755, "$cluster->{base}/pg_rewind";
for my $node ($cluster->nodes)
{
	$node->{config}{postgresql}{bin_name}{pg_rewind} = "$cluster->{base}/pg_rewind";
	$node->reconfigure;
}

# An old primary whose pg_rewind waits; itself, its offset in the log, the leader.
sub begin_rewind
{
	my ($when) = @_;
	my ($old, $new) = diverge("interrupted $when");
	my $offset = $old->log_size;

	PatroniCluster::spew($control, $when);
	$cluster->wait_until_failover_ready;
	$old->start;
	$cluster->wait_for('pg_rewind waits', sub { -e "$control.waits" });
	return ($old, $new, $offset);
}

sub end_rewind
{
	PatroniCluster::spew($control, 'go on');
	unlink "$control.waits";
}

# another member leads meanwhile
sub lose
{
	my ($old, $leader) = @_;

	$leader->kill9;
	return $cluster->wait_for_leader(not => $leader);
}

{
	my ($old) = diverge('refused');
	my $offset = $old->log_size;

	PatroniCluster::spew($control, 'refused');
	chmod 0666, $control;
	$old->start;
	$old->soon_logs('a pg_rewind that could not connect is retried', qr/pg_rewind failed.*Connection refused.*pg_rewind completed/s, $offset);
	$cluster->settle;
}

{
	my ($old, $new, $offset) = begin_rewind('before');

	lose($old, $new);
	end_rewind();
	$new->start;
	$cluster->wait_until_failover_ready;
	unlike($old->log_text($offset), qr/interrupted pg_rewind|pg_rewind was interrupted/, 'a pg_rewind that failed before it changed anything is not remembered');
}
{
	my ($old, $new, $offset) = begin_rewind('after');

	$old->kill9;
	end_rewind();

	# after a reboot the disk may have another device number
	my $mark = "$old->{data_directory}.patroni-incomplete";
	PatroniCluster::spew($mark, PatroniCluster::slurp($mark) =~ s/^rewind (\d+)/'rewind ' . ($1 + 1)/er);
	$offset = $old->log_size;
	$old->start;
	$cluster->wait_until_failover_ready;
	like($old->log_text($offset), qr/replacing the remains of an interrupted pg_rewind/, 'after an interrupted one the member is cloned');
	unlike($old->log_text($offset), qr/running pg_rewind/, 'without a second run');
}
{
	my ($old, $new, $offset) = begin_rewind('after');

	lose($old, $new);
	end_rewind();
	$new->start;
	$cluster->wait_until_failover_ready;
	like($old->log_text($offset), qr/unusable, so it will be cloned again.*replacing the remains of an interrupted pg_rewind/s,
		'also after one that failed because its source was lost');
}

# With nothing of its own it simply follows, also if its last record is a segment switch.
my $old = $cluster->leader;
$old->sql("INSERT INTO t VALUES ('before the switch')");
$old->sql('SELECT pg_switch_wal()');
$cluster->wait_until_failover_ready;
$cluster->wait_until_replayed;
my $offset = $old->log_size;
$old->freeze('all');
my $new = $cluster->wait_for_leader(not => $old);
$old->kill9;
$old->start;
$cluster->wait_until_streaming;
$cluster->wait_until_replayed;
is($old->sql("SELECT count(*) FROM t"), $new->sql("SELECT count(*) FROM t"), 'an old primary without WAL of its own follows');

# The table of the cluster is whole on all of them.
$new->sql('CREATE EXTENSION IF NOT EXISTS amcheck');
$cluster->wait_until_replayed;
for my $node ($cluster->nodes)
{
	is($node->sql('SELECT count(*) FROM verify_heapam(\'pg_class\')'), '0', "$node->{name}: the catalog is sound");
}

done_testing();
