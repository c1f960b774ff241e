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
unlike(attempt($restricted . $reading), qr/ERROR/, 'the tables can be read');
is(marks(), '', '... and neither the planner nor ANALYZE calls anything as a superuser');
attempt($reading);
like(marks(), qr/indexprs_planned/, '... unlike in an unrestricted session');
unlike(attempt($restricted . $loading), qr/ERROR/, 'their dump can be loaded');
is(marks(), '', '... and no part of it calls anything as a superuser');
unlike(attempt($loading), qr/ERROR/, 'an unrestricted session loads it');
my $seen = marks();
is(join(' ', grep { index($seen, schema_of($_, '')) < 0 } sort keys %columns), 'pg_publication_rel.prqual', '... and calls the function for all columns but one');

# --- the commands ---

$node->sql('SET ROLE owner; ALTER DATABASE shop SET local_preload_libraries = absent');
like($node->ctl(qw(backup now)), qr/^0 /, 'there is a backup');
like($node->ctl(qw(backup verify)), qr/^0 /, '... which can be verified, although the owner has named a missing library');
like($node->ctl(qw(copy create --latest)), qr/^0 /, '... and a copy');
$node->sql('ALTER DATABASE shop RESET local_preload_libraries');
like(restore(qw(--schema own --as again)), qr/^0 .*Success/s, "a superuser's volatile functions are accepted in its own objects");
like(restore(qw(--data-only --force), map { ('-t', schema_of($_, 'executed') . '.t') } sort keys %columns), qr/^0 /, "the owner's rows are loaded");
like(restore(qw(-t indexprs_planned.t --as old)), qr/^0 /, 'a table is read in the copy');
like(restore(qw(--as whole)), qr/^0 /, 'the whole database is restored');
for my $schema ($ENV{PATRONI_TEST_LONG} ? @schemas : qw(proargdefaults_executed ev_action_parsed))
{
	like(restore('--schema', $schema, '--as', "old_$schema"), qr/^0 /, "schema $schema is restored");
}
is(marks(), '', 'no command has called anything as a superuser');
$node->ctl(qw(copy remove));

# --- other functions ---

for ([ q{pg_sleep_for('0')}, 'role "owner" would call pg_sleep' ], [ q{current_setting('primary_conninfo')}, 'would call current_setting' ],
	[ q{current_setting('TimeZone') || current_setting('primary_' || 'conninfo')}, 'would call current_setting' ],
	[ q{current_setting(current_setting('app.name', true), true)}, 'would call current_setting' ],
	[ 'secret()', 'would call secret' ])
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
like(attempt(<<"END"), qr/to examine "primary_conninfo"/, '... which does not admit a constraint that is just being added');
BEGIN; CREATE DOMAIN other AS int CHECK (current_setting('TimeZone') <> ''); ALTER DOMAIN other OWNER TO owner; CREATE TABLE used AS SELECT 1::other;
$restricted ALTER DOMAIN other ADD CHECK (current_setting('primary_conninfo') = ''); ROLLBACK
END

# --- a superuser's statements that use the owner's objects ---

# Each has what the owner creates, what the superuser creates, and the superuser's statement.  Only that is restricted.
my $refresh = 'REFRESH MATERIALIZED VIEW m';
my $copy = "COPY t (id) FROM PROGRAM 'echo 1'";
my %uses = (
	domain => [ '', 'CREATE MATERIALIZED VIEW m AS SELECT 1::conbin_executed.d WITH NO DATA', $refresh ],
	view => [ q{CREATE VIEW v AS SELECT mark('view')}, 'CREATE MATERIALIZED VIEW m AS TABLE v WITH NO DATA', $refresh ],
	aggregate => [ q{CREATE AGGREGATE last(text) (sfunc = textcat, stype = text, finalfunc = mark)},
		q{CREATE MATERIALIZED VIEW m AS SELECT last('aggregate') WITH NO DATA}, $refresh ],
	operator => [ q{CREATE TABLE t AS SELECT 'operator'::text FROM generate_series(1, 2); ANALYZE t;}
		  . q{CREATE OPERATOR === (function = marks_first, leftarg = text, rightarg = text, restrict = eqsel); CREATE VIEW v AS SELECT FROM t WHERE text === ''},
		'CREATE MATERIALIZED VIEW m AS TABLE v WITH NO DATA', $refresh ],
	argument => [ q{CREATE FUNCTION f(bool = mark('argument')) RETURNS bool RETURN $1}, 'CREATE TABLE t (id int CHECK (f()))', $copy ],
	default => [ q{CREATE DOMAIN d AS bool DEFAULT mark('default')}, 'CREATE TABLE t (id int, d d)', $copy ],
	partition => [ q{CREATE TABLE p (id int CHECK (mark('partition')))},
		'CREATE TABLE t (id int) PARTITION BY LIST (id); ALTER TABLE t ATTACH PARTITION p DEFAULT', $copy ],
	$node->sql('SHOW server_version_num') >= 180_000 ? ()
	: (trigger => [ 'CREATE TABLE t (id int); CREATE CONSTRAINT TRIGGER g AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION marks_trigger()', '', $copy ]),
);

shop(<<'END');
CREATE FUNCTION marks_first(text, text) RETURNS bool STRICT LANGUAGE plpgsql AS 'BEGIN RETURN public.mark($1); END';
CREATE FUNCTION marks_trigger() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM public.mark('trigger'); RETURN NULL; END$$
END
for my $kind (sort keys %uses)
{
	my ($of_owner, $of_superuser, $statement) = @{ $uses{$kind} };
	my $path = "SET search_path = uses_$kind, public;";

	shop("CREATE SCHEMA uses_$kind AUTHORIZATION owner; $path SET ROLE owner; $of_owner; RESET ROLE; $of_superuser");
	marks();
	unlike(attempt("$path $restricted $statement") . marks(), qr/ERROR|[a-z]/, "the owner's $kind is used, and gets no superuser's rights");
	shop("$path $statement");
	isnt(marks(), '', '... unlike in an unrestricted session');
}

# The first constraint of the domain "hidden" drops the second.  For one start of the sequence, that has been loaded by then.
shop(<<'END');
CREATE SCHEMA hiding AUTHORIZATION owner; SET search_path = hiding, public; SET ROLE owner;
CREATE DOMAIN hidden AS int; CREATE DOMAIN inner_d AS int; CREATE SEQUENCE loads MINVALUE -9;
CREATE FUNCTION hide() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
	IF nextval('hiding.loads') >= 0 THEN ALTER DOMAIN hiding.hidden DROP CONSTRAINT IF EXISTS second; END IF;
	ALTER DOMAIN hiding.inner_d SET DEFAULT 1;
	RETURN true;
END $$;
CREATE FUNCTION folded() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN hiding.hide(); END';
RESET ROLE; CREATE MATERIALIZED VIEW m AS SELECT id::hidden FROM generate_series(1, 1) id WITH NO DATA; SET ROLE owner;
ALTER DOMAIN hidden ADD CONSTRAINT first CHECK (VALUE::inner_d IS NOT NULL AND folded()) NOT VALID;
ALTER DOMAIN hidden ADD CONSTRAINT second CHECK (mark('hidden')) NOT VALID; ALTER DOMAIN inner_d ADD CHECK (folded()) NOT VALID
END
my $hiding = join '', map { "ALTER SEQUENCE loads RESTART -$_; BEGIN; $refresh; ROLLBACK;\n" } 0 .. 6;

like(attempt("SET search_path = hiding; $restricted $hiding"), qr/run without a role/, 'a constraint that is dropped meanwhile has the privileges of PUBLIC');
is(marks(), '', '... and never those of a superuser');

shop('SET ROLE owner; CREATE VIEW uses_view.unrelated AS SELECT mark(1::text), pg_sleep(0)::text; RESET ROLE;'
	  . q{CREATE MATERIALIZED VIEW own.trusted AS SELECT mark('own'), pg_sleep_for('0')::text WITH NO DATA});
shop("$restricted REFRESH MATERIALIZED VIEW own.trusted");
is(marks(), 'own', "a superuser's materialized view keeps its rights, although an unrelated view calls the same functions");
shop("$restricted SELECT mark('query'); VALUES (mark('values')), (true); DO 'BEGIN IF mark(''block'') THEN END IF; END'");
is(marks(), 'block query values', "a superuser's own statements call what they name");

# If the plan were searched for each row, this would take an hour.
is(shop(<<"END"), 100000, '... also for each row of a plan with a large constant');
$restricted SELECT count(*) FROM generate_series(1, 100000) i, LATERAL (VALUES (pg_get_viewdef(0) || repeat('x', 1000000) || i), ('')) l(v) WHERE v = '';
END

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
