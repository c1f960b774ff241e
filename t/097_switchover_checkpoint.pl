# The checkpoint before a switchover is over, with the WAL file that it makes for
# later, before the server is told to stop: else clients would wait for that.  So
# is the candidate's restartpoint at it.  With synchronous replication, the primary also switches to that file.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# large files take long to make
my $cluster = PatroniCluster->new('checkpoint', members => 2, dcs => { ttl => 20 },
	config => sub { push @{ $_[1]{bootstrap}{initdb} }, { 'wal-segsize' => 128 } },
	parameters => { wal_keep_size => '128MB', wal_recycle => 'off' });
$cluster->start;

for my $run (1 .. 2)
{
	$cluster->edit_config({ synchronous_mode => $run == 1 ? JSON::PP::false : 'quorum' });
	my $old = $cluster->wait_for_leader;
	$old->wait_for_sql("SELECT (current_setting('synchronous_standby_names') = '') = ($run = 1)");
	my ($new) = $cluster->standbys;

	$cluster->wait_for('the checkpoint after the promotion is over', sub {
		my $member = $cluster->key_json("members/$old->{name}") or return;
		return !exists $member->{checkpoint_after_promote};
	});
	# the server asks for it when its startup process ends; one that is asked for after that ends later
	$old->wait_for_sql("SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'startup'");
	$old->sql('CHECKPOINT');
	# a checkpoint in the last quarter of a WAL file makes the next one
	$old->sql('SELECT pg_switch_wal()');
	$old->sql("SELECT count(pg_logical_emit_message(false, '', repeat(md5(i::text), 32768))) FROM generate_series(1, 110) i");
	like($old->sql('SELECT pg_size_bytes(current_setting(\'wal_segment_size\')) * 3 / 4 <'
			  . ' file_offset FROM pg_walfile_name_offset(pg_current_wal_lsn())'), qr/^t$/, "run $run: the WAL file is nearly full");
	$cluster->wait_until_replayed;

	my $offset = $old->log_size;
	my $offset_of_new = $new->log_size;
	$old->try_sql('SELECT patroni.switchover()', timeout => 120);
	$cluster->wait_for_leader(not => $old);
	my ($before) = $old->log_text($offset) =~ /^(.*?)received fast shutdown request/ms;
	if ($run == 2)
	{
		cmp_ok($new->sql('SELECT file_offset FROM pg_walfile_name_offset(pg_last_wal_replay_lsn())'), '<', 2**20,
			"run $run: the old timeline ends at the beginning of a file");
	}
	else { like($before // '', qr/checkpoint complete: .* 1 WAL file\(s\) added/, "run $run: made before the server stops"); }
	($before) = $new->log_text($offset_of_new) =~ /^(.*?)received promote request/ms;
	like($before // '', qr/restartpoint complete/, "run $run: so is the candidate's restartpoint");
	$cluster->wait_until_failover_ready;
}

done_testing();
