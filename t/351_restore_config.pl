# A cluster that is restored from a backup keeps its dynamic configuration, and so goes on archiving WAL.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('kept', members => 1, dcs => { LONG_LEASE });
my ($node) = $cluster->nodes;
my $data = $node->{data_directory};
my $backup = "$cluster->{base}/backup";

sub change_config
{
	my ($marker, @more) = @_;
	my ($status, $out, $err) = $cluster->patroni_ctl('edit-config', '--force', '--pg', "archive_command=true $marker", @more);

	die "edit-config: $out$err" if $status != 0;
	$cluster->wait_for('the member has the change', sub { PatroniCluster::slurp("$data/patroni.dynamic.json") =~ /true $marker/ });
	return;
}

sub remove_cluster
{
	my (@options) = @_;

	$node->stop;
	$cluster->wait_for('the leader key is gone', sub { !defined $cluster->key('leader') });
	my ($status, $out, $err) =
	  $cluster->patroni_ctl({ input => "$cluster->{scope}\nYes I am aware\n" }, 'remove', $cluster->{scope}, @options);
	is($status, 0, "remove @options") or diag("$out$err");
	is($cluster->key('initialize'), undef, 'the cluster is removed');
	remove_tree($data);
	return;
}

# What the restored cluster has: the server's archive_mode, and archive_command in the DCS.
sub restore
{
	$node->{config}{bootstrap}{method} = 'copy';
	$node->{config}{bootstrap}{copy} = { command => "cp -a '$backup' '$data'", no_params => 1, keep_existing_recovery_conf => 1 };
	$node->write_config;
	$node->start;
	$cluster->wait_for_leader;
	$cluster->wait_for('the cluster is initialized', sub { $cluster->key('config') && $cluster->key('initialize') });
	return $node->sql('SHOW archive_mode') . ', ' . ($cluster->key_json('config')->{postgresql}{parameters}{archive_command} // 'none');
}

$cluster->start;
{
	local $ENV{PGPASSWORD} = $node->{passwords}{replication};
	my ($status, undef, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), 'pg_basebackup', '-c', 'fast',
		'-D', $backup, '-d', "host=$node->{host} port=$node->{port} user=replicator" ], timeout => 120);

	is($status, 0, 'a backup is taken') or diag($err);
}

change_config('first', '--pg', 'archive_mode=on');
remove_cluster();
is($cluster->key('config'), undef, 'with its dynamic configuration');
is(restore(), 'on, true first', "the restore uses the node's copy, which is newer than the backup");
is((stat "$data.patroni-config")[2] & oct(777), oct(600), 'only its owner can read that copy');

# The node has lost its whole volume, and the cluster was left paused.
change_config('second');
remove_cluster('--keep-config');
unlink glob "'$data'.patroni-*";
$cluster->put_key('config', JSON::PP::encode_json({ %{ $cluster->key_json('config') }, pause => JSON::PP::true }));
is(($cluster->patroni_ctl({ input => "$cluster->{scope}\nYes I am aware\n" }, 'remove', $cluster->{scope}, '--keep-config'))[0],
	0, 'the command can be repeated');
is(restore(), 'on, true second', 'the restore uses what --keep-config left in the DCS');

change_config('third');
remove_cluster();
$node->{config}{bootstrap}{dcs}{maximum_lag_on_failover} = 4711;
is(restore(), 'off, none', 'bootstrap.dcs applies if it was edited for the restore');

done_testing();
