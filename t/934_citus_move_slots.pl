# With keep_logical_slots, a shard move leaves no slot on any member.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();

my $citus = CitusCluster->new('move', dcs => { keep_logical_slots => JSON::PP::true }, parameters => { wal_level => 'logical' });

$citus->start;
$citus->wait_for_metadata;
$citus->coordinator_sql(<<'SQL');
SET citus.shard_count = 2;
CREATE TABLE t (id int PRIMARY KEY);
SELECT create_distributed_table('t', 'id');
INSERT INTO t SELECT generate_series(1, 100);
SELECT citus_move_shard_placement(shardid, source.nodeid, target.nodeid, 'force_logical')
FROM pg_dist_placement JOIN pg_dist_node source USING (groupid), pg_dist_node target
WHERE source.groupid = 1 AND target.groupid = 2 AND source.noderole = 'primary' AND target.noderole = 'primary';
SQL
is($citus->coordinator_sql('SELECT count(*) FROM pg_dist_placement WHERE groupid = 2'), 2, 'the shard has moved');
is($citus->coordinator_sql('SELECT count(*) FROM t'), 100, 'with its rows');
for my $node ($citus->nodes)
{
	$citus->is_soon(sub { $node->sql(q{SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'}) }, 0, "$node->{name} has no logical slot");
	unlike($node->log_text, qr/(?:copying logical|has lost) replication slot/, 'and has neither copied nor reported one');
}

done_testing();
