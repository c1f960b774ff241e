# patroni_ctl restore with a WAL directory and tablespaces: what cannot succeed leaves the primary running, a failed
# recovery returns to the old data, a dropped database comes back, and a second restore finds the timeline of its time.
# PATRONI_TEST_LONG=1 adds other targets, a gap and lost data.

use strict;
use warnings;

use Backups qw(labels_in wait_for_backups);
use File::Path qw(remove_tree);
use PatroniCluster;
use Restores qw(backed_up_cluster kept_on time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('targets', members => 1, config => sub {
	my ($node, $config) = @_;

	push @{ $config->{bootstrap}{initdb} }, { waldir => "$node->{directory}/wal" };
});
my ($node) = $cluster->nodes;
my $n_backups = 1;

sub add_tablespace
{
	my ($name) = @_;
	my $path = PatroniCluster::make_directory("$node->{directory}/$name");

	$node->sql("CREATE TABLESPACE $name LOCATION '$path'; CREATE TABLE $name (id int) TABLESPACE $name");
	return;
}

sub rows { return $cluster->wait_for_leader->sql("SELECT string_agg(id::text, ',' ORDER BY id) FROM (TABLE early UNION ALL TABLE late) t"); }

sub restores_to
{
	my ($rows, @words) = @_;

	like($node->ctl(qw(restore --force), @words), qr/^0 .*Success: the cluster is restored$/ms, "restore @words");
	is(rows(), $rows, "... gives rows $rows");
	wait_for_backups($cluster, ++$n_backups);
	return;
}

sub is_refused
{
	my ($reason, @words) = @_;
	my $started = $node->started_at;

	like($node->ctl(qw(restore --force), @words), qr/^1 .*$reason.*Nothing was changed/s, "restore @words is refused");
	is($node->started_at, $started, '... while the primary keeps running');
	is(join('', glob "$node->{directory}/{,*/}*patroni-staged"), '', '... and nothing is left');
	return;
}

sub newest_label { return (labels_in($cluster->{repository}, $cluster->{scope}))[-1]; }

# One tablespace is in the backup, and recovery creates the other.
add_tablespace('early');
like($node->ctl(qw(backup now)), qr/^0 /, 'a backup has a tablespace');
$n_backups++;
add_tablespace('late');
$node->sql(q{INSERT INTO early VALUES (1); INSERT INTO late VALUES (2); SELECT pg_create_restore_point('it''s \ #1'); INSERT INTO late VALUES (3)});
$node->sql('CREATE DATABASE shop STRATEGY file_copy');
my $time = time_on($node);
$node->sql('DROP DATABASE shop');

# An interrupted DROP DATABASE leaves the database like this.
$node->sql(q{CREATE DATABASE half STRATEGY file_copy; UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'half';
	SELECT pg_create_restore_point('invalid'); DROP DATABASE half});
$node->sql('INSERT INTO early VALUES (4)');
PatroniCluster::spew("$node->{data_directory}/own.key", 'own');

like($node->ctl(qw(backup now --full)), qr/^0 /, 'a backup follows the restore points');
$n_backups++;

is_refused('the target is not in the WAL', @$_) for [qw(--name missing)], [qw(--lsn FF/0)];
my $bundle = "$cluster->{repository}/backup/$cluster->{scope}/" . newest_label() . '/bundle/1';
rename $bundle, "$bundle.away" or die;
PatroniCluster::spew($bundle, 'x' x -s "$bundle.away");    # a backup that lacks the file would not be chosen
is_refused('pgBackRest failed.*may be damaged. Add --backup', '--latest');
rename "$bundle.away", $bundle or die;

like($node->ctl(qw(restore --force --name invalid)), qr/^1 .*"half" does not accept connections.*has returned to the old data/s, 'an unusable database fails the restore');
is(rows(), '1,2,3,4', '... and the old data is back');
is(join('', kept_on($node), glob "$cluster->{repository}/archive/*/*/*.history"), '', '... without a copy or a new timeline');

restores_to('1,2', '--name', q{it's \ #1});
is(readlink "$node->{data_directory}/pg_wal", "$node->{directory}/wal", 'the WAL is in its directory');
is(PatroniCluster::slurp("$node->{data_directory}/own.key"), 'own', "the member's own file is there");
is(scalar kept_on($node), 4, 'the old data, WAL and tablespaces are kept');
$node->sql('INSERT INTO early VALUES (5)');
restores_to('1,2,3', '--time', $time);
is($node->sql("\\connect shop\nSELECT current_database()"), 'shop', 'the database that was dropped next is back');
is($node->sql('SELECT timeline_id FROM pg_control_checkpoint()'), 3, 'no timeline ID is used twice');
$node->ctl(qw(discard --force));
is(scalar kept_on($node), 0, 'discard removes all of both');

if ($ENV{PATRONI_TEST_LONG})
{
	restores_to('1,2,3,4', qw(--latest --timeline 1));
	my $lsn = $node->sql('INSERT INTO early VALUES (6); SELECT pg_current_wal_insert_lsn(); INSERT INTO early VALUES (7)');
	restores_to('1,2,3,4,6', '--lsn', $lsn);
	restores_to('1,2,3,4,6', '--time', time_on($node));

	$node->sql('INSERT INTO early VALUES (9)');
	restores_to('1,2,3,4,6', '--backup', newest_label());

	$node->sql(q{CREATE DATABASE half; UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'half'});
	like($node->ctl(qw(restore --force --time), time_on($node)), qr/^0 .*"half" does not accept connections/s, 'a database that is invalid anyway is only a warning');
	wait_for_backups($cluster, ++$n_backups);

	my $segment = $node->sql('INSERT INTO early VALUES (8); SELECT pg_walfile_name(pg_switch_wal())');
	$node->wait_for_sql("SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver");
	unlink glob "$cluster->{repository}/archive/*/*/*/$segment-*" or die;
	is_refused('the WAL continues', '--latest');
	is(rows(), '1,2,3,4,6,8', '... and nothing is lost');
	restores_to('1,2,3,4,6', qw(--latest --accept-data-loss));

	$node->stop;
	remove_tree($node->{data_directory});
	$node->start;
	$cluster->wait_for('the member without data has a key', sub { $cluster->key('members/node1') });
	restores_to('1,2,3,4,6', '--latest');
}
$node->ctl('pause');
like($node->ctl(qw(restore --force --latest)), qr/^1 .*cannot restore a paused cluster/s, 'a paused cluster is refused');
done_testing();
