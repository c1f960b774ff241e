# Diverged WAL is saved before pg_rewind or a removal discards it, and the log tells how many commits it contains.
# A member that was rewound from an idle leader accepts connections.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

# ttl also limits how long the senders may be frozen: after it, a standby is no longer synchronous.
my $cluster = PatroniCluster->new('diverged', members => 2, dcs => { ttl => 10, retry_timeout => 2, maximum_lag_on_failover => 1 << 30 },
	parameters => { autovacuum => 'off' }, node => { node1 => { data_directory => q{da ta'1} } },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
$cluster->start;
$cluster->wait_for_leader->sql('CREATE TABLE t (i int)');
$cluster->wait_until_replayed;

# The leader commits so many transactions, each in a WAL file of its own, that nobody else gets.
sub diverge
{
	my ($n_commits) = @_;
	my $old = $cluster->leader;
	my @xids;

	$old->freeze_senders;
	for my $i (1 .. $n_commits)
	{
		push @xids, $old->sql("SET synchronous_commit = local; INSERT INTO t VALUES ($i) RETURNING xmin");
		$old->sql('SELECT pg_switch_wal()');
	}
	$old->kill9;
	return ($old, $cluster->wait_for_leader(not => $old), @xids);
}

sub copies { my ($node) = @_; return glob(quotemeta($node->{data_directory}) . '.diverged-wal/*'); }

# Run the command in the log; it must show as many commits as the log says, and these among them.
sub check_saved
{
	my ($node, $offset, $what, @xids) = @_;
	my $log = $node->log_text($offset);
	my ($n_commits) = $log =~ /WARNING: +saved diverged WAL of timeline \d+ from \S+ in .*: it contains (\d+) commits? that/;
	my ($command) = $log =~ /to list the transactions in the saved WAL, run: (.*)/;
	my ($status, $out, $err) = PatroniCluster::run_command([ 'sh', '-c', $command // 'false' ]);
	my %committed = map { $_ => 1 } $out =~ /tx: +(\d+),.* desc: COMMIT /g;

	is("$status $err", '0 ', "$what: the command in the log works");
	is(scalar(grep { $committed{$_} } @xids), scalar(@xids), "$what: it shows the lost transactions");
	is($n_commits, scalar(keys %committed), "$what: the log has their number");
	return;
}

# --- pg_rewind ---

my ($old, $new, @xids) = diverge(3);
my $offset = $old->log_size;

# nothing but the rewind itself keeps crash recovery from recycling the WAL
my $data = quotemeta $old->{data_directory};
remove_tree(glob "$data/pg_replslot/*");
PatroniCluster::spew(s{pg_wal/(\w+)$}{pg_wal/archive_status/$1.done}r, '') for glob "$data/pg_wal/0*";
PatroniCluster::spew("$old->{data_directory}/postgresql.auto.conf", "wal_keep_size = 0\n");

# pg_rewind ends where a new WAL file begins, and the leader writes nothing by itself
my $wrapper = "$cluster->{base}/pg_rewind";
PatroniCluster::spew($wrapper, <<"END");
#!/bin/sh
psql -X -h $cluster->{sockets} -p $new->{port} -U postgres -c 'SELECT pg_switch_wal()' && exec pg_rewind "\$@"
END
chmod 0755, $wrapper;
$old->{config}{postgresql}{bin_name}{pg_rewind} = $wrapper;
$old->write_config;
my $bgwriter = $new->sql(q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'});
kill 'STOP', $bgwriter;
$old->start;
$old->wait_for_log(qr/pg_rewind completed in/, $offset);
$old->soon_true('the rewound member accepts connections while the leader is idle', 'SELECT pg_is_in_recovery()');
kill 'CONT', $bgwriter;
$cluster->wait_until_streaming;
check_saved($old, $offset, 'pg_rewind', @xids);
my @copies = copies($old);
is(scalar(@copies), 1, 'there is one copy');
like($old->ctl(qw(discard --force)), qr/Keeping \Q$copies[0]\E\n/, 'which discard keeps, because it has commits');
is(sprintf('%o %o', map { (stat)[2] & oct(777) } "$old->{data_directory}.diverged-wal", @copies), '700 700', 'which only its owner can read');

# --- reinit of a member that has not diverged ---

$cluster->settle;
$offset = $old->log_size;
is(($cluster->patroni_ctl('reinit', $cluster->{scope}, $old->{name}, '--force', '--wait'))[0], 0, 'a healthy standby is reinitialized');
unlike($old->log_text($offset), qr/diverged WAL/, 'and nothing is saved');
$cluster->settle;

# --- removal ---

$cluster->edit_config({ postgresql => { %{ $cluster->key_json('config')->{postgresql} },
	use_pg_rewind => JSON::PP::false, remove_data_directory_on_diverged_timelines => JSON::PP::true } });
$cluster->wait_until_replayed;
($old, $new, @xids) = diverge(2);
$offset = $old->log_size;
$old->start;
$cluster->wait_until_streaming;
like($old->log_text($offset), qr/the old data stays until that is complete.*base backup completed in/s, 'without pg_rewind the directory is replaced');
check_saved($old, $offset, 'removal', @xids);
ok(scalar(grep { -f "$_/00000002.history" } copies($old)), 'the history files are saved, too');

done_testing();
