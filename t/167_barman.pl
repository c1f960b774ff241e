# With Barman: it streams through a permanent slot across a switchover, and a member is made from its backup.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'Barman is not installed' unless PatroniCluster::program('barman');

my $cluster = PatroniCluster->new('barman', dcs => { LONG_LEASE, slots => { barman => { type => 'physical' } } });
my ($one, $two, $three) = $cluster->nodes;
my $home = PatroniCluster::make_directory("$cluster->{base}/barman");
my @barman = ('barman', '-c', "$home/conf");
$ENV{PGPASSWORD} = $one->{passwords}{replication};

sub barman
{
	my ($status, $out, $err) = PatroniCluster::run_command([ @barman, @_ ], timeout => 300);

	die "barman @_: $out $err" if $status != 0;
}

sub receive_from
{
	my ($node) = @_;

	PatroniCluster::spew("$home/conf", join "\n", '[barman]', "barman_home = $home", 'barman_user = ' . getpwuid($<), "log_file = $home/log",
		'[main]', "conninfo = host=$cluster->{sockets} port=$node->{port} user=postgres dbname=postgres",
		"streaming_conninfo = host=$node->{host} port=$node->{port} user=replicator",
		'backup_method = postgres', 'immediate_checkpoint = on', 'streaming_archiver = on', 'slot_name = barman', "path_prefix = $ENV{PG_BINDIR}\n");
	$cluster->run_beside("barman_$node->{name}", [ @barman, 'receive-wal', 'main' ]);
	$node->wait_for_sql("SELECT active FROM pg_replication_slots WHERE slot_name = 'barman'");
}

sub archive { barman(qw(switch-wal --force --archive --archive-timeout 120 main)); }

$cluster->start($one, $two);
receive_from($one);
archive();
barman(qw(backup main));
$one->sql('CREATE TABLE t AS SELECT 1');
$two->wait_for_sql("SELECT true FROM pg_replication_slots WHERE slot_name = 'barman'");
$cluster->switch_to($two);
$cluster->stop_beside('barman_node1');
$two->sql('INSERT INTO t VALUES (2)');
receive_from($two);
archive();

# It does not stream, so all that it has is from Barman.
$three->{config}{tags}{nostream} = JSON::PP::true;
$three->{config}{postgresql}{create_replica_methods} = ['barman'];
$three->{config}{postgresql}{barman} = { command => "@barman recover main latest $three->{data_directory}", no_params => JSON::PP::true };
$three->{config}{postgresql}{recovery_conf} = { restore_command => "@barman archive-wal main; @barman get-wal main %f > %p" };
$three->write_config;
$three->start;
$cluster->is_soon(sub { ($three->try_sql('SELECT count(*) FROM t'))[1] }, 2, 'a member from the backup has the writes of both primaries');
is($two->sql("SELECT count(*) FROM pg_stat_replication WHERE application_name = 'node3'"), 0, 'without streaming');

done_testing();
