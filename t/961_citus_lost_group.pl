# A Citus group that has lost its nodes and its DCS keys makes the cluster "down", and an empty server does not take its place.
# The same applies to a worker whose database was dropped.
# Each way of docs/citus.md, "When a group is lost", ends that.  A worker that only the DCS lacks is no fault.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $citus = CitusCluster->new('lost', groups => 2, members => 1, dcs => { ttl => 60, loop_wait => 2, retry_timeout => 20 }, config => sub {
	my ($node, $config) = @_;

	small_wal($node, $config);
	$config->{bootstrap}{dcs}{backup} = { repository => PatroniCluster::make_directory("$node->{cluster}{base}/repository"), interval => 0, point_interval => 3600 };
});
my ($coordinator, $worker) = $citus->nodes;
my @in = (database => CitusCluster::DATABASE);
my @slowly = (every_ms => 1000, timeout => 240);
my $n_losses = 0;

sub verdict { my ($node) = @_; return $node->ctl(qw(list --group), $node->{group}); }

sub is_down
{
	my ($node, $why) = @_;

	return $citus->soon("group $node->{group} reports: $why", sub { verdict($node) =~ /Health: down.*is unusable.*\Q$why/s }, @slowly);
}

sub is_whole
{
	my ($when) = @_;

	$citus->soon("all rows can be read $when", sub { ($coordinator->try_sql('SELECT count(*) FROM account', @in))[1] eq '20' }, @slowly);
	return $citus->soon('... and the reason is gone', sub { verdict($coordinator) =~ /Health: (?:healthy|degraded)/ }, @slowly);
}

# Take away the node's keys and files, and return where the files are.  They are replaced by those in $returned.
sub lose
{
	my ($node, $returned) = @_;
	my $kept = PatroniCluster::make_directory("$citus->{base}/lost" . ++$n_losses);

	$node->stop;
	$citus->group($node->{group})->delete_key($_) for qw(initialize config leader status history sync roster backup rolling promotions), "members/$node->{name}";
	system('mv', glob("$node->{data_directory}*"), $kept) == 0 or die "could not move the data directory\n";
	system('mv', glob("$returned/*"), $node->{data_directory} =~ s{/[^/]*$}{}r) == 0 or die "could not return the data directory\n" if $returned;
	return $kept;
}

$citus->start;
$citus->wait_for_metadata;
wait_for_backups($_, 1) for $citus->groups;
$citus->coordinator_sql(q{CREATE TABLE account (id int); SELECT create_distributed_table('account', 'id', shard_count => 2); INSERT INTO account SELECT generate_series(1, 20)});
$citus->coordinator_sql(q{SELECT citus_create_restore_point('whole')});
like($coordinator->ctl(qw(backup now)), qr/^0 /, 'the restore point is archived');

my $files = lose($coordinator);
is_down($worker, 'not in the DCS');
$coordinator->start;
is_down($_, 'shards that the coordinator does not know') for $coordinator, $worker;
is($worker->sql('SELECT count(*) FROM pg_dist_shard', @in), 2, "the empty coordinator has not erased the worker's metadata");
lose($coordinator, $files);
$coordinator->start;
is_whole('when the real coordinator is back');

lose($worker);
is_down($coordinator, 'not in the DCS');
$worker->start;
is_down($_, 'a new server') for $coordinator, $worker;
$citus->soon('the empty server at the same address loses the row', sub { $citus->coordinator_sql('SELECT nodename FROM pg_dist_node WHERE groupid = 1') =~ /invalid$/ }, @slowly);
unlike($coordinator->ctl('list'), qr/Health: (?!down)/, 'a list of all groups has the same verdicts');
like($worker->ctl(qw(backup points -f tsv)), qr/^0 .*^patroni_\S+\t.*\t0,1\b/ms, 'the restore points are still listed');
like($coordinator->ctl(qw(restore --force --name whole)), qr/^0 .*Success/s, 'the cluster is restored');
is_whole('after the restore');

# the worker creates the database again, and its system identifier is unchanged
$worker->sql('DROP DATABASE ' . CitusCluster::DATABASE . ' WITH (FORCE)');
is_down($coordinator, 'a new server');
$citus->coordinator_sql('DELETE FROM pg_dist_placement WHERE groupid = 1');
$citus->wait_for_metadata;
$citus->soon('the empty server is accepted once its shards are given up', sub { $citus->coordinator_sql('SELECT bool_and(metadatasynced) FROM pg_dist_node') eq 't' }, @slowly);
$citus->coordinator_sql('DROP TABLE account');
is($citus->coordinator_sql('SELECT start_metadata_sync_to_all_nodes()'), 't', 'it receives the metadata');
$citus->coordinator_sql(q{CREATE TABLE account (id int); SELECT create_distributed_table('account', 'id', shard_count => 2); INSERT INTO account SELECT generate_series(1, 20)});
is_whole('from a new table');

# the same server, started without patroni_bgw; without metadata, only a shard identifies it
$citus->coordinator_sql(q{SELECT stop_metadata_sync_to_node(nodename, nodeport) FROM pg_dist_node WHERE groupid = 1});
$worker->sql('SET citus.enable_ddl_propagation = off; ALTER DATABASE ' . CitusCluster::DATABASE . ' SET search_path = pg_catalog', @in);
my $plain = lose($worker) . '/' . ($worker->{data_directory} =~ s{.*/}{}r);
is_down($coordinator, 'not in the DCS');
$citus->run_beside('plain', [ "$ENV{PG_BINDIR}/postgres", '-D', $plain, map { ('-c', $_) } 'shared_preload_libraries=citus', 'archive_mode=off',
	"hba_file=$plain/pg_hba.conf", "ident_file=$plain/pg_ident.conf" ]);
is_whole('from a worker that the user manages');
$citus->stop_beside('plain', 'INT');

done_testing();
