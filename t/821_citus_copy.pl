# "copy" brings back what Citus had distributed, while the cluster runs, and without reaching its nodes.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use CitusCluster;
use CitusLedger;
use JSON::PP qw(decode_json);
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my @in = (database => CitusCluster::DATABASE);
my $citus = CitusCluster->new('copy', groups => 3, members => 1, dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;

	small_wal(@_);
	$config->{bootstrap}{dcs}{backup} = { repository => "$node->{cluster}{base}/repository", point_interval => '1h' };
});
my ($coordinator, $worker, $other) = $citus->nodes;
my $long = 'Long "name' . 'x' x 50;
my $quoted = '"' . ($long =~ s/"/""/r) . '"';

sub restore { my (@words) = @_; return $coordinator->ctl(qw(copy restore -d citus), @words); }
sub copies { return @{ decode_json(($citus->patroni_ctl({ config => $coordinator->{yaml} }, qw(copy list -f json)))[1]) }; }

# The rows and the distribution of tables, and their indexes and constraints.
sub state_of
{
	my (@tables) = @_;

	return join "\n", map { $coordinator->sql(<<"END", @in) } @tables;
SELECT count(*), md5(string_agg(t::text, '' ORDER BY t::text)) FROM $_ t;
SELECT partmethod, repmodel, column_to_column_name(logicalrelid, partkey), (SELECT count(*) FROM pg_dist_shard s WHERE s.logicalrelid = p.logicalrelid),
  colocationid = (SELECT colocationid FROM pg_dist_partition WHERE logicalrelid = 'ledger_account'::regclass)
  FROM pg_dist_partition p WHERE logicalrelid = '$_'::regclass;
SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = '$_'::regclass
  UNION SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = '$_'::regclass ORDER BY 1
END
}

PatroniCluster::make_directory("$citus->{base}/repository");
$citus->start;
$citus->wait_for_metadata;
wait_for_backups($_, 1) for $citus->groups;

my $ledger = CitusLedger->new(nodes => [$coordinator], database => 'citus');
$ledger->create;
$coordinator->sql(<<"END", @in);
SET citus.shard_count = 4;
CREATE TABLE kinds (id int PRIMARY KEY); SELECT create_reference_table('kinds'); INSERT INTO kinds VALUES (1), (2);
CREATE TABLE orders (gone int, id bigserial PRIMARY KEY, kind int, span interval DEFAULT '-1 day 2 hours');
ALTER TABLE orders DROP gone; INSERT INTO orders (kind) SELECT 1 FROM generate_series(1, 100);
SELECT create_distributed_table('orders', 'id'); ALTER TABLE orders ADD FOREIGN KEY (kind) REFERENCES kinds;
DELETE FROM orders WHERE id <= 10;
CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF events FOR VALUES FROM (0) TO (50); CREATE TABLE high PARTITION OF events FOR VALUES FROM (50) TO (200);
SELECT create_distributed_table('events', 'id', shard_count => 2); INSERT INTO events SELECT generate_series(1, 100);
CREATE TABLE $quoted (id int); SELECT create_distributed_table('$quoted', 'id', shard_count => 2); INSERT INTO $quoted SELECT generate_series(1, 9);
CREATE EXTENSION IF NOT EXISTS citus_columnar;
CREATE TABLE stripes (id int) USING columnar; SELECT create_distributed_table('stripes', 'id'); INSERT INTO stripes SELECT generate_series(1, 9);
CREATE SCHEMA app; CREATE TABLE app.plain AS SELECT 1 AS id;
CREATE TABLE app.managed AS SELECT 2 AS id; SELECT citus_add_local_table_to_metadata('app.managed');
CREATE TABLE app.known (id int); SELECT create_reference_table('app.known'); INSERT INTO app.known VALUES (3);
CREATE TABLE app.single (id int); SELECT create_distributed_table('app.single', NULL); INSERT INTO app.single VALUES (4);
CREATE SCHEMA tenant; SELECT citus_schema_distribute('tenant'); CREATE TABLE tenant.t (id int); INSERT INTO tenant.t VALUES (5);
CREATE ROLE owner; GRANT ALL ON SCHEMA app TO owner; CREATE TABLE app.owned (id int); ALTER TABLE app.owned OWNER TO owner;
CREATE FUNCTION app.who(int) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT current_user'; ALTER FUNCTION app.who OWNER TO owner;
ALTER TABLE app.owned ADD who text GENERATED ALWAYS AS (app.who(id)) STORED; SELECT create_distributed_table('app.owned', 'id');
INSERT INTO app.owned SELECT generate_series(1, 9);
CREATE TABLE app.shared (LIKE app.owned INCLUDING ALL); ALTER TABLE app.shared OWNER TO owner;
SELECT create_reference_table('app.shared'); INSERT INTO app.shared VALUES (1);
CREATE TABLE doubt (id int); SELECT create_distributed_table('doubt', 'id', shard_count => 1);
END
$worker->sql('INSERT INTO orders (kind) VALUES (2)', @in);
my %before = map { $_ => state_of($_) } qw(kinds orders events low stripes app.plain app.managed app.known app.single tenant.t), $quoted;

# A worker has prepared two transactions, of which the coordinator has decided one.  Their names have the number of an open
# transaction, so the recovery of Citus leaves them alone.
my ($shard, $group) = split /\|/, $coordinator->sql(q{SELECT shardid, groupid FROM pg_dist_shard JOIN pg_dist_placement USING (shardid) WHERE logicalrelid = 'doubt'::regclass}, @in);
my $holder = ($citus->nodes)[$group];
$citus->run_beside('recovery', [ 'psql', '-X', '-h', $coordinator->{sockets} // $citus->{sockets}, '-p', $coordinator->{port}, qw(-U postgres -d citus -c),
	'BEGIN; SELECT count(*) FROM ledger_account; SELECT pg_sleep(3600)' ], in => $coordinator->{name});
my $sleeper = q{FROM pg_stat_activity WHERE query LIKE 'BEGIN; SELECT count%' AND wait_event = 'PgSleep'};
$coordinator->wait_for_sql("SELECT count(*) = 1 $sleeper");
my $gid = $coordinator->sql("SELECT 'citus_0_1_' || transaction_number FROM get_all_active_transactions() WHERE process_id = (SELECT pid $sleeper)", @in);
$holder->sql("BEGIN; INSERT INTO doubt_$shard VALUES ($_); PREPARE TRANSACTION '${gid}_$_'", @in) for 1, 2;
$coordinator->sql("INSERT INTO pg_dist_transaction (groupid, gid) VALUES ($group, '${gid}_1')", @in);

$ledger->start;
$ledger->wait_for_transfers(30);
$coordinator->sql('SELECT pg_sleep(1.5)', @in);
$coordinator->sql(qq{BEGIN; SET LOCAL citus.multi_shard_modify_mode = sequential;
DROP TABLE orders, kinds, events, stripes, $quoted; DROP SCHEMA app, tenant CASCADE; COMMIT}, @in);
my $drops = $coordinator->ctl(qw(copy drops));
like($drops, qr/^0 .*\| drop .*copy create --database citus --time /s, '"copy drops" offers a time');
like($worker->ctl(qw(copy drops)), qr/^1 .*on a node of the coordinator/s, '... on the coordinator');
like($coordinator->ctl(qw(copy create --latest)), qr/^2 .*needs '--time' or '--name'/s, 'a target must apply to all groups');
like($coordinator->ctl(qw(copy create --database citus --time), $drops =~ /--time '?([^'\s]+)/), qr/^0 Group 0:.*Group 1:.*Group 2:.*Success/s, 'each group is copied');
is(join(' ', map { "$_->{Name}:$_->{State}" } copies()), 'past:running past.1:running past.2:running', '... and listed');
my (undef, $out, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), 'psql', '-XAt', '-h', (copies())[0]{Host},
	qw(-p 5432 -U postgres -d citus -c), 'SHOW listen_addresses', '-c', 'SELECT run_command_on_workers($$SELECT 1$$)' ]);
like("$out$err", qr/^\s*ERROR: +Citus can only be loaded via shared_preload_libraries/, 'a copy has no port, and cannot load Citus');
is($holder->sql('SELECT count(*) FROM pg_prepared_xacts WHERE gid LIKE $$citus\_0\_1\_%$$', @in), 2, "... and has not touched the worker's transactions");
$coordinator->sql("SELECT pg_terminate_backend(pid) $sleeper", @in);
$citus->stop_beside('recovery', 0);

like(restore(qw(-t doubt --as decided)), qr/^0 /, '--as collects the shards');
is($coordinator->sql('TABLE decided', @in), 1, '... with the prepared transaction that was decided, and without the other');
like(restore(qw(-t ledger_account --as balances)), qr/^0 /, 'a table under transfers is read');
is($coordinator->sql('SELECT count(*), sum(balance), bool_or(balance <> 0) FROM balances', @in), '40|0|t', '... and no transfer is half applied');

like(restore(qw(-t orders)), qr/^1 .*Nothing was restored/s, 'a table without the one that it refers to fails');
is($coordinator->sql(q{SELECT to_regclass('orders') IS NULL}, @in), 't', '... and leaves nothing');
like(restore(qw(-t orders -t kinds -t events -t stripes -t), $long), qr/^0 .*Success.*found no difference/s, 'dropped tables are restored');
is(state_of($_), $before{$_}, "... $_ with its rows, distribution, indexes and keys") for qw(kinds orders events low stripes), $quoted;
is($coordinator->sql('INSERT INTO orders (kind) VALUES (1) RETURNING id > 100', @in), 't', "... and the coordinator's sequence");
is($worker->sql('INSERT INTO orders (kind) VALUES (1) RETURNING id & 255 > 1', @in), 't', "... and a worker's");

$coordinator->sql('DROP TABLE low', @in);
like(restore(qw(-t low)), qr/^0 /, 'one partition is restored');
is(state_of('events'), $before{events}, '... into its distributed parent');
$coordinator->sql('TRUNCATE orders; SELECT setval($$orders_id_seq$$, 1)', @in);
like(restore(qw(-t orders --data-only)), qr/^0 .*Advanced sequence/s, 'a truncated table is filled');
is(state_of('orders'), $before{orders}, '... with its rows');
like(restore('--schema', $_), qr/^0 .*Success.*found no difference/s, "schema $_ is restored") for qw(app tenant);
is(state_of($_), $before{$_}, "... with $_") for qw(app.plain app.managed app.known app.single tenant.t);
is($coordinator->sql('SELECT schemaid::regnamespace FROM pg_dist_schema', @in), 'tenant', '... and is distributed again');
is($coordinator->sql('SELECT DISTINCT who FROM app.owned; SELECT who FROM app.shared; TRUNCATE app.owned', @in), "owner\nowner", "all nodes have run a table's code as its owner");
$coordinator->sql(q{ALTER TABLE app.owned ADD secret text DEFAULT pg_read_file('PG_VERSION')}, @in);
like(restore(qw(-t owned --data-only)), qr/^1 .*default of table app.owned.* would call pg_read_file/s, "a new column's default does not run as a superuser");
$coordinator->sql('ALTER TABLE app.owned ALTER secret SET DEFAULT gen_random_uuid()', @in);
like(restore(qw(-t owned --data-only)), qr/^0 (?!.*superuser).*found no difference/s, 'a harmless one is accepted');
is($coordinator->sql('SELECT DISTINCT who FROM app.owned; TRUNCATE kinds CASCADE', @in), 'owner', '... and the code of the table runs as its owner');
like(restore(qw(-t kinds --data-only)), qr/^0 .*rows of table public.orders: it has 0, the copy has 91/s, 'a distributed table that is still empty is named');
like(restore(), qr/^1 .*whole database.*--schema/s, 'a whole database is refused');
$ledger->stop;
$ledger->check('the transfers have continued');

like($coordinator->ctl(qw(copy remove past.1)), qr/^2 .*omit the period and the group/s, "a worker's copy is not removed alone");
like($coordinator->ctl(qw(copy remove)), qr/^0 /, 'the copy is removed');
is(scalar copies(), 0, '... with those of the workers');

my ($point) = $coordinator->ctl(qw(backup now)) =~ /restored to (\S+)/;
like($other->ctl(qw(copy create point --name), $point), qr/^0 .*Success/s, "a restore point is copied on a worker's node");
like($other->ctl(qw(copy restore point -d citus -t ledger_account --as at_point)), qr/^0 /, '... and read');
is($coordinator->sql('SELECT count(*) FROM at_point JOIN ledger_account USING (id, balance)', @in), 40, '... and has all transfers');
$other->ctl(qw(copy remove point));

rename "$citus->{base}/repository/backup/$other->{config}{scope}-2", "$citus->{base}/lost" or die "rename: $!";
like($coordinator->ctl(qw(copy create --name), $point), qr/^1 .*Group 2:/s, 'a group without backups fails the copy');
is(join(' ', map { "$_->{Name}:$_->{State}" } copies()), 'past:failed past.2:failed', '... and nothing keeps running');

done_testing();
