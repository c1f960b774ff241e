# "backup enable" refuses a directory that the members do not share.
#
# PATRONI_TEST_LONG=1 adds two sites and, if it is installed, Citus.

use strict;
use warnings;

use Backups qw(labels_in reasons_of small_wal wait_for_backups);
use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = PatroniCluster->new('unshared', members => 2, dcs => { LONG_LEASE }, config => \&small_wal);
my ($one, $two) = $cluster->nodes;
my $repository = PatroniCluster::make_directory("$cluster->{base}/repository");

sub enable { my ($node, @words) = @_; return $node->ctl(qw(backup enable --force --repository), $repository, @words); }

sub test_sites
{
	my ($north, $south) = map {
		my $multisite = { name => $_, scope => 'witness', etcd3 => $one->{config}{etcd3} };

		PatroniCluster->new('sites', members => 1, dcs => { ttl => 20, retry_timeout => 8 }, config => sub { $_[1]{multisite} = $multisite; small_wal(@_) });
	} qw(north south);
	my ($old, $new) = map { $_->nodes } $north, $south;

	$north->start;
	$south->start_etcd;
	$new->start;
	$new->wait_for_sql("SELECT status = 'streaming' FROM pg_stat_wal_receiver");
	like(enable($old), qr/^0 .*Success: backup/s, 'the primary site takes a backup');
	like(enable($new), qr/^0 .*once it is promoted/s, 'the standby site is only configured');
	like($new->ctl(qw(backup now)), qr/^1 .*standby cluster takes no backups/s, '... refuses to take one');
	is(reasons_of($new), '', '... and misses none');
	my ($label) = $old->ctl(qw(backup now)) =~ /Success: backup (\S+)/;
	like($new->ctl(qw(backup list)), qr/^0 .*\| \Q$label\E .*The primary site or cluster takes/s, '... and lists the latest of the primary site');
	like($new->ctl(qw(copy create --time), '2001-01-01 00:00+00'), qr/^1 .*If each site has its own repository/s, 'a copy that fails there mentions the other site');
	$north->wait_for('south could take over', sub { $old->rest('/metrics')->{content} =~ /^patroni_multisite_can_take_over\S+ 1/m }, every_ms => 500);
	like($old->ctl(qw(site-switchover --force --target-site south)), qr/^0 /, 'the sites are switched');
	is(wait_for_backups($south, 3)->{backups}[-1]{type}, 'full', 'the new primary site takes a backup');
	$new->soon_logs('... into the same stanza, without waiting', qr/owns the backup repository: this site is the primary site/);
	$_->stop for $old, $new;
	return;
}

sub test_citus
{
	my $citus = CitusCluster->new('citus', groups => 2, members => 1, dcs => { LONG_LEASE });
	my @nodes = map { ($_->nodes)[0] } $citus->groups;

	$citus->start;
	$citus->wait_for_metadata;
	$nodes[0]->sql("CREATE TABLE t (id int PRIMARY KEY); SELECT create_distributed_table('t', 'id', shard_count => 2); INSERT INTO t VALUES (1), (2)",
		database => CitusCluster::DATABASE);
	for my $group (0, 1)
	{
		like(enable($nodes[$group], '--group', $group), qr/^0 /, "backups of group $group are enabled");
		is(scalar labels_in($repository, "$nodes[$group]{config}{scope}-$group"), 1, '... in its own stanza');
	}
	like($nodes[1]->ctl(qw(backup verify --group 1)), qr/^0 /, 'the backup of a worker is verified');
	like($nodes[1]->ctl(qw(backup verify --group 0)), qr/^0 /, '... and that of another group');
	return;
}

$cluster->start($one);
$two->start(environment => { PGBACKREST_REPO1_PATH => PatroniCluster::make_directory("$two->{directory}/local") });
$cluster->wait_until_published;
like(enable($one), qr/^1 .*"node2" could not use the repository.*Mount the same/s, 'a member that sees another directory is named');
ok(!$cluster->key_json('config')->{backup}, '... and the configuration is unchanged');

if ($ENV{PATRONI_TEST_LONG})
{
	$_->stop for $two, $one;
	test_sites();
	test_citus() if CitusCluster::is_installed();
}
done_testing();
