# docs/citus.md: a coordinator and two workers under Debian's Patroni are migrated group by group
# while clients write to both workers.  No acknowledged transaction is lost, none is half done, and no data is copied.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'patroni is not installed' unless PatroniCluster::program('patroni');

my $citus = CitusCluster->new('migrate', dcs => { ttl => 60, loop_wait => 1, retry_timeout => 20, synchronous_mode => JSON::PP::true },
	parameters => { wal_retrieve_retry_interval => '200ms' }, config => sub { $_[1]{postgresql}{basebackup} = { checkpoint => 'fast' } });
my @in_citus = (database => CitusCluster::DATABASE);

# Wait until the standby streams and is synchronous, whichever program leads.
sub settle
{
	my ($group) = @_;

	$group->wait_until_published;
	$group->wait_for('the standby is synchronous', sub {
		my ($leader, $standby) = ($group->leader, $group->standbys);
		my $sync = $group->key_json('sync') // {};

		return $standby && ($sync->{leader} // '') eq $leader->{name} && ($sync->{sync_standby} // '') eq $standby->{name};
	});
	return;
}

$citus->start(program => 'patroni');
settle($_) for $citus->groups;
$citus->wait_for_metadata;

# A row for "writes" becomes one row on each worker.
$citus->coordinator_sql(q{
SET citus.shard_count = 2;
CREATE ROLE writer LOGIN;
CREATE TABLE halves (side int, id bigint, PRIMARY KEY (side, id));
SELECT create_distributed_table('halves', 'side');
GRANT ALL ON halves TO writer});
my @sides = split /\n/, $citus->coordinator_sql(q{
SELECT DISTINCT ON (groupid) side FROM generate_series(1, 20) side
JOIN pg_dist_placement ON shardid = get_shard_id_for_distribution_column('halves', side) WHERE groupid > 0 ORDER BY groupid, side});
is(scalar @sides, 2, 'Patroni runs a cluster with a shard on each worker');
$citus->coordinator_sql(qq{
SET citus.enable_ddl_propagation = off;
CREATE VIEW writes AS SELECT 0::bigint AS id, 0::bigint AS sent_us;
CREATE FUNCTION split() RETURNS trigger LANGUAGE plpgsql AS
	'BEGIN INSERT INTO halves VALUES ($sides[0], NEW.id), ($sides[1], NEW.id); RETURN NEW; END';
CREATE TRIGGER split INSTEAD OF INSERT ON writes FOR EACH ROW EXECUTE FUNCTION split();
GRANT INSERT ON writes TO writer});
my @writers = map {
	$citus->writer(nodes => [ $citus->group(0)->nodes ], mode => $_, user => 'writer dbname=' . CitusCluster::DATABASE,
		interval_ms => 50, patience_ms => 60_000, connect_ms => 5000)
} qw(simple explicit);

# a base backup would remove it, and so would pg_rewind
PatroniCluster::spew("$_->{data_directory}/global/marker", '') for $citus->nodes;

sub replace_patroni
{
	my ($group, $node) = @_;
	my ($status, undef, $err) = $citus->run_supervisor('--validate', $node->{yaml});

	is($status, 0, "$node->{name}: Patroni's file can be used") or diag($err);
	$node->stop;
	$node->start;
	settle($group);
	like($node->sql('SHOW shared_preload_libraries'), qr/^citus, ?patroni_bgw$/, "$node->{name}: it runs patroni_bgw beside Citus");
	return;
}

sub switch_over
{
	my ($group, $program, $what) = @_;
	my ($old, $new) = ($group->leader, $group->standbys);
	my $begin_us = PatroniCluster::now_us();

	$citus->$program('switchover', $citus->{scope}, '--group', $group->{number}, '--candidate', $new->{name}, '--force');
	$group->wait_for_leader(is => $new);
	$citus->wait_for_metadata;
	settle($group);
	$_->wait_for_more(5) for @writers;    # the metadata follows, and clients write
	measured(sprintf('%s: %.0f ms without a write, %d errors', $what, $writers[0]->longest_gap($begin_us),
		scalar grep { $_->{us} > $begin_us } map { $_->errors } @writers));
	return;
}

sub migrate
{
	my ($group) = @_;
	my ($leader, $standby) = ($group->leader, $group->standbys);

	replace_patroni($group, $standby);
	switch_over($group, 'patronictl', "group $group->{number} goes to patroni_bgw");
	replace_patroni($group, $leader);
	return;
}

# The manual takes the coordinator last.  This order has both mixtures.
migrate($citus->group(1));
switch_over($citus->group(1), 'patroni_ctl', 'a worker of patroni_bgw switches over under a coordinator of Patroni');
migrate($citus->group(0));
switch_over($citus->group(2), 'patroni_ctl', 'a worker of Patroni switches over under a coordinator of patroni_bgw');
migrate($citus->group(2));

$_->wait_for_leader->sql('CREATE EXTENSION patroni_bgw') for $citus->groups;
$citus->is_soon(sub { $citus->group(0)->leader->sql('SELECT group_id, leader, state, standbys, synchronous_mode FROM patroni.citus_group') },
	join("\n", map { "$_->{number}|" . $_->leader->{name} . '|running|{' . ($_->standbys)[0]{name} . '}|on' } $citus->groups), 'the view shows all groups');
ok(-e "$_->{data_directory}/global/marker", "$_->{name}: its data directory was never copied") for $citus->nodes;

$_->stop for @writers;
$citus->is_soon(sub { join ' ', map { $_->leader->sql('SELECT count(*) FROM pg_prepared_xacts') } $citus->groups }, '0 0 0', 'no transaction stays prepared');
my %halves = map { split /\|/ } split /\n/, $citus->coordinator_sql('SELECT id, count(*) FROM halves GROUP BY id');
my @acks = map { $_->acks } @writers;
is(scalar(grep { $_ != 2 } values %halves), 0, 'no transaction is half done');
is(scalar(grep { !$halves{ $_->{id} } } @acks), 0, 'no acknowledged transaction is lost');
measured(@acks . ' transactions were acknowledged');

done_testing();
