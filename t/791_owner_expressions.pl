# No catalog column that can hold an expression lets its owner call a function as a superuser in one of our sessions.
# A superuser's own expressions keep working.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

# Each is created in a schema with the table t, once with each of %expressions in place of EXPR.
my %columns = (
	'pg_attrdef.adbin' => 'ALTER TABLE t ADD g int GENERATED ALWAYS AS (EXPR) STORED, ADD h int DEFAULT EXPR',
	'pg_class.relpartbound' => 'CREATE TABLE p (id d) PARTITION BY LIST (id); CREATE TABLE c PARTITION OF p FOR VALUES IN (EXPR)',
	'pg_constraint.conbin' => q{CREATE FUNCTION ok(t) RETURNS bool RETURN true; ALTER TABLE t ADD CHECK (ok(t) AND id = EXPR)},
	'pg_index.indexprs' => 'CREATE INDEX ON t ((id + EXPR))',
	'pg_index.indpred' => 'CREATE INDEX ON t (id) WHERE id = EXPR',
	'pg_partitioned_table.partexprs' => 'CREATE TABLE p (id int) PARTITION BY LIST ((id + EXPR)); ALTER TABLE p ATTACH PARTITION t FOR VALUES IN (2)',
	'pg_policy.polqual' => 'CREATE POLICY p ON t USING (id = EXPR); ALTER TABLE t ENABLE ROW LEVEL SECURITY',
	'pg_policy.polwithcheck' => 'CREATE POLICY p ON t WITH CHECK (id = EXPR); ALTER TABLE t ENABLE ROW LEVEL SECURITY',
	'pg_proc.proargdefaults' => 'CREATE FUNCTION ok(t, int = EXPR, bool = public.mark($$SCHEMA_NAME$$)) RETURNS bool RETURN $3; ALTER TABLE t ADD CHECK (ok(t))',
	'pg_proc.prosqlbody' => 'CREATE FUNCTION ok(t) RETURNS bool RETURN EXPR = 1; ALTER TABLE t ADD CHECK (ok(t))',
	'pg_publication_rel.prqual' => 'CREATE PUBLICATION SCHEMA_NAME FOR TABLE t WHERE (id = abs(1))',    # admits nothing user-defined
	'pg_rewrite.ev_action' => 'CREATE MATERIALIZED VIEW m AS SELECT EXPR AS id',
	'pg_rewrite.ev_qual' => 'CREATE RULE r AS ON INSERT TO t WHERE new.id = EXPR DO ALSO NOTHING',
	'pg_statistic_ext.stxexprs' => 'CREATE STATISTICS s ON (id + EXPR) FROM t',
	'pg_trigger.tgqual' => 'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW WHEN (new.id <> EXPR) EXECUTE FUNCTION suppress_redundant_updates_trigger()',
	'pg_type.typdefaultbin' => 'CREATE DOMAIN e AS int DEFAULT EXPR; ALTER TABLE t ADD e e',
);

# The parser, the planner and the executor check the domain d, whose constraint calls mark() through the default of an argument.
my %expressions = (parsed => q{cardinality('{1}'::d[])}, planned => q{(populate_record(NULL::r, 'x=>1'::hstore)).x}, executed => '1::d');

my $cluster = backed_up_cluster('expressions', members => 1, dcs => { LONG_LEASE });
my ($node) = $cluster->nodes;
my $marks = "$node->{directory}/marks";
my $restricted = 'SET patroni_session.restrict_user_code = on;';

sub shop { my ($sql) = @_; return $node->sql($sql, database => 'shop', timeout => 600); }
sub attempt { my ($sql) = @_; return join ' ', $node->try_sql("\\set ON_ERROR_STOP off\n$sql", database => 'shop', timeout => 600); }
sub restore { my (@words) = @_; return $node->ctl(qw(copy restore -d shop), @words); }
sub schema_of { my ($column, $kind) = @_; return ($column =~ s/.*[.]//r) . "_$kind"; }

# The arguments with which mark() has run as a superuser since the last call, on any server.
sub marks
{
	my %seen = map { $_ => 1 } -e $marks ? split /\n/, PatroniCluster::slurp($marks) : ();

	unlink $marks;
	return join ' ', sort keys %seen;
}

sub dump_with
{
	my (@options) = @_;
	local $ENV{PGOPTIONS} = '-c patroni_session.restrict_user_code=on';
	my ($status, $script, $errors) = PatroniCluster::run_command([ PatroniCluster::as_user(), "$ENV{PG_BINDIR}/pg_dump", qw(-U postgres -d shop -p), $node->{port},
			'-h', $node->{sockets} // $cluster->{sockets}, @options ], timeout => 600);

	BAIL_OUT($errors) if $status != 0;
	return $script;
}

is($node->sql(q{SELECT relname || '.' || attname FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE atttypid = 'pg_node_tree'::regtype AND relkind = 'r' ORDER BY 1}),
	join("\n", sort keys %columns), 'the test knows each column that can hold an expression');

$node->sql('CREATE ROLE owner; CREATE DATABASE shop OWNER owner STRATEGY file_copy');
shop(<<"END");
CREATE EXTENSION hstore;
CREATE FUNCTION mark(text) RETURNS bool LANGUAGE plpgsql AS \$\$
BEGIN
	IF current_user = 'postgres' THEN EXECUTE format('COPY (SELECT %L) TO PROGRAM ''cat >> $marks''', \$1); END IF;
	RETURN true;
END \$\$;
CREATE SCHEMA own; SET search_path = own;
CREATE FUNCTION valid(int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN true; END'; CREATE DOMAIN d AS int CHECK (valid(VALUE));
CREATE TABLE t (id d CHECK (valid(id)), list d[] DEFAULT '{1}'); INSERT INTO t VALUES (1);
CREATE FUNCTION ok(t, bool = valid(1)) RETURNS bool RETURN true; ALTER TABLE t ADD CHECK (ok(t));
CREATE FUNCTION step(int, int) RETURNS int RETURN \$2; CREATE AGGREGATE last(int) (sfunc = step, stype = int);
CREATE MATERIALIZED VIEW m AS SELECT last(id), valid(1) FROM t;
END

my (@schemas, $script);

for my $column (sort keys %columns)
{
	for my $kind (sort keys %expressions)
	{
		my $schema = schema_of($column, $kind);

		push @schemas, $schema;
		$script .= <<"END" . ($columns{$column} =~ s/EXPR/$expressions{$kind}/gr =~ s/SCHEMA_NAME/$schema/r) . ";\n";
CREATE SCHEMA $schema; SET search_path = $schema, public; CREATE TABLE t AS SELECT 1 AS id;
CREATE FUNCTION f(bool = mark('$schema')) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN true; END'; CREATE DOMAIN d AS int CHECK (f()); CREATE TYPE r AS (x d);
END
	}
}
shop("SET SESSION AUTHORIZATION owner; $script");

# --- all combinations, in sessions that continue after an error ---

my $reading = join '', map { "SELECT count(*) FROM $_.t WHERE id > 0; ANALYZE $_.t;\n" } @schemas;
my $loading = 'DROP SCHEMA ' . join(', ', @schemas) . " CASCADE;\n" . dump_with('--schema=*_(parsed|planned|executed)');
my $upgrading = dump_with(qw(--binary-upgrade --schema-only));

is(marks(), '', 'pg_dump calls nothing as a superuser');
like(attempt($restricted . $reading), qr/would call mark/, 'a query is refused if its planning would');
is(marks(), '', '... and neither queries nor ANALYZE do');
attempt($reading);
like(marks(), qr/indexprs_planned/, '... unlike in an unrestricted session');
like(attempt($restricted . $loading), qr/a default of function \S+ of role "owner" would call public.mark/, 'parts of a dump are refused');
is(marks(), '', '... and none calls anything as a superuser');
unlike(attempt($loading), qr/ERROR/, 'an unrestricted session loads it');
my $seen = marks();
is(join(' ', grep { index($seen, schema_of($_, '')) < 0 } sort keys %columns), 'pg_publication_rel.prqual', '... and calls the function for all columns but one');

# --- the commands ---

like($node->ctl(qw(backup now)), qr/^0 /, 'there is a backup');
like($node->ctl(qw(backup verify)), qr/^0 /, '... which can be verified');
like($node->ctl(qw(copy create --latest)), qr/^0 /, '... and a copy');
like(restore(qw(--schema own --as again)), qr/^0 .*Success/s, "a superuser's volatile functions are accepted in its own objects");
like(restore(qw(--data-only --force), map { ('-t', schema_of($_, 'executed') . '.t') } sort keys %columns), qr/^0 /, "the owner's rows are loaded");
like(restore(qw(-t indexprs_planned.t --as old)), qr/^1 .*would call/s, 'the session in the copy is restricted');
like(restore(qw(--as whole)), qr/^1 .*would call/s, 'the whole database is refused');
for my $schema ($ENV{PATRONI_TEST_LONG} ? @schemas : qw(proargdefaults_executed ev_action_parsed))
{
	like(restore('--schema', $schema, '--as', "old_$schema"), qr/^0 |^1 .*would call/s, "schema $schema is restored or refused");
}
is(marks(), '', 'no command has called anything as a superuser');
$node->ctl(qw(copy remove));

# --- other functions ---

for ([ q{pg_sleep_for('0')}, 'an unknown role would call pg_sleep' ], [ q{current_setting('primary_conninfo')}, 'would call current_setting' ],
	[ q{current_setting('TimeZone') || current_setting('primary_' || 'conninfo')}, 'would call current_setting' ],
	[ q{current_setting(current_setting('app.name', true), true)}, 'would call current_setting' ],
	[ 'secret()', 'would call secret' ], [ 'own.valid(2)', 'would call own.valid' ])
{
	my ($call, $message) = @$_;

	like(attempt(<<"END"), qr/$message/, "the owner's domain cannot call $call as a superuser");
BEGIN; CREATE FUNCTION secret() RETURNS int IMMUTABLE RETURN 1; REVOKE ALL ON FUNCTION secret FROM PUBLIC;
CREATE DOMAIN other AS int CHECK ($call IS NOT NULL); ALTER DOMAIN other OWNER TO owner; $restricted SELECT '{1}'::other[]; ROLLBACK
END
}
unlike(attempt(<<"END"), qr/ERROR/, 'it can read the parameters that any role can');
BEGIN; CREATE DOMAIN other AS int CHECK (current_setting('TimeZone') <> current_setting('app.tenant', true));
ALTER DOMAIN other OWNER TO owner; $restricted SELECT '{1}'::other[]; ROLLBACK
END
like(attempt(<<"END"), qr/would call current_setting/, '... which does not admit a constraint that is just being added');
BEGIN; CREATE DOMAIN other AS int CHECK (current_setting('TimeZone') <> ''); ALTER DOMAIN other OWNER TO owner;
$restricted ALTER DOMAIN other ADD CHECK (current_setting('primary_conninfo') = ''); ROLLBACK
END
like(attempt("CREATE MATERIALIZED VIEW m AS SELECT 1::conbin_executed.d WITH NO DATA; $restricted REFRESH MATERIALIZED VIEW m"), qr/would call (?:public[.])?mark/,
	"a superuser's materialized view does not lend it its rights");
shop("$restricted SELECT mark('query'); VALUES (mark('values')), (true); DO 'BEGIN IF mark(''block'') THEN END IF; END'");
is(marks(), 'block query values', "a superuser's own statements call what they name");

# --- a new server, started as by pg_upgrade ---

my $new = "$node->{directory}/new";
my @pg_ctl = (PatroniCluster::as_user(), "$ENV{PG_BINDIR}/pg_ctl", '-D', $new);

$node->stop;
PatroniCluster::run_command([ @pg_ctl, qw(initdb -o), '-N -U postgres' ], timeout => 600);
PatroniCluster::run_command([ @pg_ctl, qw(start -l), "$new.log", '-o',
		"-b -F -p $node->{port} -c shared_preload_libraries=patroni_bgw -k " . ($node->{sockets} // $cluster->{sockets}) ], timeout => 600);
like(join(' ', $node->try_sql("SELECT binary_upgrade_set_next_pg_authid_oid(99999); CREATE ROLE owner; $restricted\n$upgrading", timeout => 600)), qr/^0 /,
	'an upgrade accepts all of these objects');
is(marks(), '', "... because it runs the superuser's function as their owner");
PatroniCluster::run_command([ @pg_ctl, qw(stop -m immediate) ]);
done_testing();
