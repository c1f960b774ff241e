# With Citus, "restore --delta" overwrites a standby of each group, and clones the other members in full.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use CitusCluster;
use PatroniCluster;
use Restores qw(kept_on time_on);
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $citus = CitusCluster->new('delta', groups => 2, dcs => { ttl => 30, loop_wait => 1, retry_timeout => 10 }, config => sub {
	my ($node, $config) = @_;

	small_wal($node, $config);
	$config->{bootstrap}{dcs}{backup} = { repository => PatroniCluster::make_directory("$node->{cluster}{base}/repository"), interval => 0 };
});

$citus->start;
wait_for_backups($_, 1) for $citus->groups;
my @primaries = map { $_->wait_for_leader } $citus->groups;
my @standbys = map { $_->standbys } $citus->groups;

$citus->coordinator_sql(q{CREATE TABLE commits (id int); SELECT create_distributed_table('commits', 'id', shard_count => 2); INSERT INTO commits VALUES (1)});
my $time = time_on($primaries[0]);
$citus->coordinator_sql('INSERT INTO commits VALUES (2)');

like($standbys[0]->ctl(qw(restore --force --delta --time), $time),
	qr/^0 .*Group 1: Only $standbys[1]{name} reuses its files.*Success: the cluster is restored$/ms, 'both groups are restored');
is($citus->coordinator_sql('TABLE commits'), 1, '... to the target');
like($_->log_text, qr/over the present files/, "$_->{name} has reused its files") for @standbys;
is(scalar kept_on($_), 1, "$_->{name} has kept its old data") for @primaries;

wait_for_backups($citus->group(1), 2);
like($primaries[1]->ctl(qw(reinit --force --delta --group 1), $citus->{scope}, $primaries[1]{name}), qr/^0 /, "a worker's standby is reinitialized");
like($primaries[1]->log_text, qr/over the present files/, '... from its own files');
done_testing();
