# patroni_ctl restore of a Citus cluster refuses a group without a backup, and a name that means different moments.
# If a new primary is lost after the commit point, no client is admitted until another restore has succeeded.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use CitusCluster;
use PatroniCluster;
use Restores qw(add_gates time_on);
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $citus = CitusCluster->new('loss', groups => 2, dcs => { ttl => 30, loop_wait => 1, retry_timeout => 10 }, config => sub {
	my ($node, $config) = @_;

	small_wal($node, $config);
	$config->{bootstrap}{dcs}{backup} = { repository => PatroniCluster::make_directory("$node->{cluster}{base}/repository"), interval => 0 };
});
my ($coordinator, undef, $lost, $other) = $citus->nodes;
my $workers = $citus->group(1);

sub is_stopped { return ($coordinator->try_sql('SELECT 1'))[0] != 0; }

add_gates($citus);
$citus->start_etcd;
$coordinator->start;
wait_for_backups($citus->group(0), 1);
PatroniCluster::spew("$citus->{gate}.backup", '');
$lost->start;
$citus->wait_for("the worker's backup has begun", sub { -e "$citus->{gate}.backup.reached" }, every_ms => 200);
like($coordinator->ctl(qw(restore --force --latest)), qr/^1 .*cannot restore group 1.*has no backup/s, 'a group without a backup is refused');
unlink "$citus->{gate}.backup";
$other->start;
wait_for_backups($workers, 1);
$citus->wait_for_metadata;
$citus->coordinator_sql(q{CREATE TABLE commits (id int); SELECT create_distributed_table('commits', 'id', shard_count => 2); INSERT INTO commits VALUES (1)});
my @target = ('--time', time_on($coordinator));
$citus->coordinator_sql('INSERT INTO commits VALUES (2)');

my $first = $citus->coordinator_sql(q{SELECT clock_timestamp() FROM citus_create_restore_point('twice')});
like($lost->ctl(qw(backup now --group 1)), qr/^0 /, 'only the worker has a backup after a restore point');
$coordinator->wait_for_sql("SELECT now() > '$first'::timestamptz + '12 s'");
$citus->coordinator_sql(q{SELECT citus_create_restore_point('twice')});
like($coordinator->ctl(qw(restore --force --name twice)), qr/^1 .*groups 0 and 1 are \d+ s apart.*Nothing was changed/s, 'its second use is noticed');

$workers->wait_until_published;
$citus->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $coordinator->{yaml}, qw(restore --force --timeout 30), @target ]);
$citus->wait_for('the coordinator has committed', sub { ($citus->group(0)->key_json('rolling')->{decision} // '') eq 'commit' }, every_ms => 30, timeout => 300);
$lost->freeze('all');
$lost->kill9;
$citus->stop_beside('restore', 'KILL');
like($other->ctl(qw(restore --cancel)), qr/^0 /, 'the restore is canceled without the new primary of a worker');
like($other->ctl('restore'), qr/^1 .*remains paused\. Do not resume it/s, '... and ends with instructions');
$citus->wait_for('the other members are released', sub {
	$citus->group(0)->key("members/$coordinator->{name}") && $workers->key("members/$other->{name}") && !$workers->key("members/$lost->{name}");
}, every_ms => 500);
ok(is_stopped(), 'the coordinator admits no client');

like($coordinator->ctl(qw(restore --force --name missing)), qr/^1 .*not in the WAL.*remains paused/s, 'another restore fails');
ok(is_stopped(), '... and does not start it either');
like($coordinator->ctl(qw(restore --force), @target), qr/^0 .*Success: the cluster is restored$/ms, 'the first target is restored without that member');
is($citus->coordinator_sql('INSERT INTO commits VALUES (3); SELECT id FROM commits ORDER BY 1'), "1\n3", 'both groups have the data of the target');
done_testing();
