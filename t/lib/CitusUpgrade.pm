# CitusUpgrade: three Citus groups of two members, under cross-shard transfers, for "patroni_ctl upgrade".
# It needs Citus for both versions that scripts/tap.sh stages, as in TEST@15-16.

package CitusUpgrade;

use strict;
use warnings;

use CitusCluster;
use CitusLedger;
use PatroniCluster;
use Test::More;

use constant SECOND => 'second';

# PostgreSQL 15.20 gives each new column the option pg_attver, which a minor version that was released earlier cannot
# restore.  For such a pair of servers, remove it, and let citus_prepare_pg_upgrade() do so for its own tables.
sub allow_earlier_minor_version
{
	my ($self) = @_;
	my $reset = 'UPDATE pg_attribute SET attoptions = NULL WHERE attoptions IS NOT NULL AND attrelid >= 16384;';
	my ($old, $new) = map { index(PatroniCluster::slurp("$_/postgres"), 'pg_attver') >= 0 } @ENV{qw(PG_BINDIR NEXT_BINDIR)};

	return if $new || !$old;
	for my $primary (map { $_->leader } $self->{citus}->groups)
	{
		$primary->sql($reset);
		$primary->sql(qq{SET citus.enable_ddl_propagation = off; SET session_replication_role = replica; DO \$\$ BEGIN EXECUTE regexp_replace(
pg_get_functiondef('citus_prepare_pg_upgrade'::regproc), 'END;(\\s*\\\$function)', '$reset END;\\1'); END \$\$}, database => $_)
		  for CitusCluster::DATABASE, SECOND;
	}
	return;
}

sub new
{
	my ($class, $name) = @_;
	my $self = bless {}, $class;

	plan skip_all => 'needs two versions, as in TEST@15-16' unless $ENV{NEXT_BINDIR};
	for my $bin_dir (@ENV{qw(PG_BINDIR NEXT_BINDIR)})
	{
		local $ENV{PG_BINDIR} = $bin_dir;
		plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
	}
	@{$self}{qw(from to)} = map { (PatroniCluster::run_command([ "$_/postgres", '--version' ]))[1] =~ /(\d+)/ } @ENV{qw(PG_BINDIR NEXT_BINDIR)};

	my $citus = $self->{citus} = CitusCluster->new($name,
		dcs => { ttl => 40, loop_wait => 1, retry_timeout => 10, ignore_slots => [ { type => 'logical' } ] },
		config => sub { $_[1]{citus}{databases} = [SECOND] });

	$_->{first_directory} = $_->{data_directory} for $citus->nodes;
	$citus->start;
	$self->wait_until_healthy;
	$self->{ledger} = CitusLedger->new(nodes => [ $citus->group(0)->nodes ], database => CitusCluster::DATABASE, interval_ms => 200);
	$self->{ledger}->create;
	$self->second_sql($_) for q{CREATE TABLE item (id int PRIMARY KEY); CREATE TABLE color (name text)},
	  q{SELECT create_distributed_table('item', 'id', shard_count => 2), create_reference_table('color')},
	  q{INSERT INTO item SELECT generate_series(1, 20); INSERT INTO color VALUES ('red')},
	  q{SET citus.enable_ddl_propagation = off; CREATE TABLE audit (tag text);
CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit VALUES (tg_tag); END';
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit()};
	$self->allow_earlier_minor_version;
	$self->{ledger}->start;
	$self->{ledger}->wait_for_transfers(10);
	return $self;
}

sub second_sql { my ($self, $sql) = @_; return $self->{citus}->group(0)->wait_for_leader->sql($sql, database => SECOND); }

sub wait_until_healthy
{
	my ($self) = @_;

	$self->{citus}->wait_for_metadata(database => $_) for CitusCluster::DATABASE, SECOND;
	return;
}

# Tell the nodes which data directories are in use.
sub find_directories
{
	my ($self) = @_;

	$_->{data_directory} = $_->{first_directory} . (-e "$_->{first_directory}.patroni-upgraded" ? "-$self->{to}" : '') for $self->{citus}->nodes;
	return;
}

# "patroni_ctl upgrade" with the file of a worker.  Returns the exit code and the output.
sub upgrade
{
	my ($self, @words) = @_;
	my $said = join ' ', PatroniCluster::run_command(
		[ 'patroni_ctl', -c => ($self->{citus}->nodes)[-1]{yaml}, qw(upgrade --force --timeout 200), @words ], timeout => 1500);

	note($said);
	$self->find_directories;
	return $said;
}

sub to_new { my ($self) = @_; return ('--to', $self->{to}, '--bin-dir', $ENV{NEXT_BINDIR}); }

sub group_record { my ($self, $group) = @_; return $self->{citus}->group($group)->key_json('rolling') // {}; }

# Wait until a function returns true for the record of a group, and return that.  Dies if the operation ends without it.
sub wait_for_record
{
	my ($self, $group, $what, $is_it) = @_;

	return $self->{citus}->wait_for("group $group $what", sub {
		my $now = $self->group_record($group);

		return $now if $is_it->($now);
		die "the operation has ended before group $group $what: $now->{message}\n" if ($now->{state} // 'running') ne 'running';
		return 0;
	}, every_ms => 100, timeout => 1500);
}

sub wait_for_end
{
	my ($self) = @_;
	my $last = $self->wait_for_record(0, 'has ended', sub { ($_[0]{state} // 'running') ne 'running' });

	$self->find_directories;
	return "$last->{state}: $last->{message}";
}

# Tests: these nodes run that version with complete metadata, and the balances match the ledger.
sub check
{
	my ($self, $name, $version, @nodes) = @_;
	my ($citus, $ledger) = @{$self}{qw(citus ledger)};
	my $state = q{SELECT current_setting('server_version_num')::int / 10000, (SELECT count(*) FROM pg_dist_partition),
(SELECT count(*) FROM pg_tables WHERE schemaname = 'public' AND tablename ^@ 'pg_dist_'),
(SELECT count(*) FROM pg_proc JOIN pg_depend ON objid = oid AND deptype = 'e' WHERE proname = 'array_cat_agg')};
	local $Test::Builder::Level = $Test::Builder::Level + 1;    ## no critic (ProhibitPackageVars)

	$self->wait_until_healthy;
	$ledger->wait_for_transfers(10);
	$ledger->stop;
	$ledger->check("$name: the balances match the ledger");
	is($self->second_sql('SELECT count(*), cardinality(array_agg(id)), any_value(name) FROM item, color'), '20|20|red',
		"$name: the second database has its rows and aggregates");
	is($self->second_sql('SELECT count(*) FROM audit'), 0, "$name: no event trigger has written to a table");
	for my $node (@nodes)
	{
		for my $database (CitusCluster::DATABASE, SECOND)
		{
			my $found;

			eval { $citus->wait_for('the member has caught up', sub {
				($found = ($node->try_sql($state, database => $database))[1]) eq "$version|2|0|1" }, every_ms => 500) } or note($@);
			is($found, "$version|2|0|1", "$name: $node->{name} has the version, the metadata and no copy of it in $database");
		}
	}
	ok(!$_->key_json('config')->{pause}, "$name: group $_->{number} is not paused") for $citus->groups;
	$ledger->start;
	return;
}

1;
