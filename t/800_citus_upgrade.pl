# One "patroni_ctl upgrade" upgrades all groups of a Citus cluster under cross-shard transfers, and converts their standbys.
# With PATRONI_TEST_LONG=1, a check finds the obstacles first.

use strict;
use warnings;

use CitusUpgrade;
use PatroniCluster;
use Test::More;

my $up = CitusUpgrade->new('upgrade');
my ($citus, $ledger, $to) = @{$up}{qw(citus ledger to)};
my $worker = $citus->group(1)->leader;

like($up->upgrade($up->to_new, '--keep', ($citus->group(0)->standbys)[0]{name}), qr/^1 .*one standby of each group.*group 1/s,
	'a rollback needs a standby of every group');

if ($ENV{PATRONI_TEST_LONG})
{
	$worker->sql(q{SELECT pg_create_logical_replication_slot('changes', 'pgoutput')}, database => CitusUpgrade::SECOND);
	$worker->sql(q{SET citus.enable_ddl_propagation = off; CREATE FUNCTION public.array_cat_agg() RETURNS int RETURN 1}, database => CitusUpgrade::SECOND);
	$worker->sql(q{BEGIN; PREPARE TRANSACTION 'forgotten'}, database => CitusCluster::DATABASE);
	$up->second_sql($_) for q{INSERT INTO pg_dist_background_job (state, job_type, description) VALUES ('running', 'rebalance', '')},
	  q{SET citus.enable_ddl_propagation = off; SET session_replication_role = replica; CREATE VIEW sample AS SELECT any_value(tag) FROM audit};
	my $found = $up->upgrade(qw(check --accept-slot-loss), $up->to_new);

	like($found, qr/^1 .*Problem: $worker->{name}: commit or roll back the prepared transactions: forgotten/s, 'the check has the problems of a worker');
	like($found, qr/Problem: $worker->{name}: database "second": with Citus, drop the logical slots.*: changes/, 'no slot may decode the saved metadata');
	like($found, qr/Problem: $worker->{name}: database "second": rename the routines.*: public.array_cat_agg/, 'it names what citus_finish_pg_upgrade() fails for');
	like($found, qr/Problem: \w+: database "second": wait for the end of the rebalance/, 'it finds a rebalance');
	like($found, qr/Problem: \w+: could not save the metadata of Citus: database "second": .*any_value/, 'and what citus_prepare_pg_upgrade() cannot drop')
	  if $up->{from} < 16;
	$worker->sql(q{SELECT pg_drop_replication_slot('changes')});
	$worker->sql('SET citus.enable_ddl_propagation = off; ALTER FUNCTION public.array_cat_agg RENAME TO other', database => CitusUpgrade::SECOND);
	$worker->sql(q{ROLLBACK PREPARED 'forgotten'}, database => CitusCluster::DATABASE);
	$up->second_sql($_) for 'DELETE FROM pg_dist_background_job',
	  'SET citus.enable_ddl_propagation = off; SET session_replication_role = replica; DROP VIEW sample';
}

# After a binary upgrade, objects of different catalogs can have the same OID.
$up->second_sql(q{SET citus.enable_ddl_propagation = off; SET session_replication_role = replica;
INSERT INTO pg_namespace VALUES ('array_cat_agg'::regproc, 'twin', 10, NULL); ALTER EXTENSION citus ADD SCHEMA twin});

my $said = $up->upgrade($up->to_new);

like($said, qr/^0 .*blocking distributed commits.*Success: the cluster runs PostgreSQL $to/s, 'all groups are upgraded') or die "$said\n";
unlike($said, qr/cloned instead/, 'all standbys are converted');
$up->check('upgraded', $to, $citus->nodes);
is($up->second_sql(q{SELECT deptype FROM pg_depend WHERE classid = 'pg_namespace'::regclass AND objid = 'twin'::regnamespace}), 'e',
	'an object with the OID of a dropped aggregate stays in the extension');

like($up->upgrade('finish'), qr/^0 /, 'the upgrade is finished');
is(scalar(grep { -e "$_->{first_directory}/PG_VERSION" } $citus->nodes), 0, 'the old data of all groups is removed');

my ($standby) = $citus->group(1)->standbys;

like(join(' ', $citus->patroni_ctl({ config => $worker->{yaml} }, qw(switchover --force --group 1 --candidate), $standby->{name})), qr/^0 /,
	'a converted standby takes over');
$citus->group(1)->wait_for_leader(not => $worker);
$up->check('after a switchover', $to, $standby);
$ledger->stop;

done_testing();
