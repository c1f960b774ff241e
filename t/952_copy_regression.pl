# run as root
# In PostgreSQL's regression database, tables and schemas are dropped with CASCADE and brought back.  Each time, the dump and the rows
# are as before, or "copy restore" has named every difference, or it has failed without a change.
# SEED chooses the tables, and TABLES their number.

use strict;
use warnings;

use CopyAdvice qw(differences dump_of);
use List::Util qw(all any uniq);
use PatroniCluster;
use PostgresSuites;
use Restores qw(backed_up_cluster);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => "needs Debian's server" unless PostgresSuites::source();

my ($seed, $count) = ($ENV{SEED} // 1, $ENV{TABLES} // 100);
my $cluster = backed_up_cluster('regression', members => 1, dcs => { LONG_LEASE }, parameters => { autovacuum => 'off', jit => 'off', max_locks_per_transaction => 512 },
	config => sub {
		my (undef, $config) = @_;

		# The suite writes too much WAL for small or compressed segments.
		$_->{'wal-segsize'} = 16 for grep { ref && $_->{'wal-segsize'} } @{ $config->{bootstrap}{initdb} };
		$config->{bootstrap}{dcs}{backup}{options}{'compress-type'} = 'none';
	});
my ($node) = $cluster->nodes;
my $is_users = q{relnamespace::regnamespace::text !~ '^(pg_|information_schema)'};

sub in_regression { my ($sql) = @_; return $node->sql("SET search_path = ''; SET client_min_messages = error; $sql", database => 'regression', timeout => 600); }

# { "TYPE|NAME|SCHEMA" => SQL }.
sub definitions
{
	my %entries;

	for (split /^--\n-- (?=Name: |PostgreSQL database dump complete)/m, dump_of($node, 'regression', '--schema-only'))
	{
		$entries{"$2|$1|$3"} .= s/^SET default_.*//mgr =~ s/\s+\z//r if /\AName: (.*?); Type: (.*?); Schema: (.*?);/;
	}
	return \%entries;
}

# { NAME => checksum } of the tables with a higher OID.
sub contents
{
	my ($oid) = @_;

	return { map { split /\t/ } split /\n/, in_regression(<<"END") };
SELECT format('SELECT concat(%L, count(*), '':'', sum(hashtext(ROW(t.*)::text))) FROM ONLY %s t', oid::regclass || E'\\t', oid::regclass)
  FROM pg_class WHERE relkind = 'r' AND relpersistence = 'p' AND oid > $oid AND $is_users \\gexec
END
}

sub catalog_state { return in_regression(join '', map { "SELECT sum(hashtext(t::text)) FROM $_ t;" } qw(pg_depend pg_class pg_namespace)); }

# Does a line of the output name this entry of the dump, or a missing relation of which it is a part?
sub is_named
{
	my ($key, $text, @lines) = @_;
	my ($type, $name) = split /\|/, $key;
	my @words = grep { !/^[A-Z]+$/ } $name =~ s/\(.*//r =~ /([^\s."]+)/g;
	my @missing = map { /^(?:table|view|materialized view|foreign table|sequence) (\S+)$/ } @lines;
	my $kind = { VIEW => 'view', 'FK CONSTRAINT' => 'table constraint', TABLE => '(?:table|default value)' }->{$type} // '';

	return 1 if any { $text =~ /\b(?:ON|ONLY|TABLE|VIEW|COLUMN|TO|BY) \Q$_\E(?!\w)/ } @missing;
	return any { my $line = $_; $line =~ /^$kind/ && all { $line =~ /(?<!\w)\Q$_\E(?!\w)/ } @words } @lines;
}

PostgresSuites::run($node, 'core');
like($node->ctl(qw(backup now)), qr/^0 /, 'the regression database has a backup');
like($node->ctl(qw(copy create --latest --database regression)), qr/^0 /, '... and a copy');
$node->sql('CREATE DATABASE pristine TEMPLATE regression STRATEGY file_copy');

my @tables = split /\n/, in_regression("SELECT oid::regclass FROM pg_class WHERE relkind IN ('r', 'p') AND $is_users ORDER BY md5('$seed' || oid::regclass) LIMIT $count");
my @schemas = split /\n/, in_regression(q{SELECT oid::regnamespace FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema)' ORDER BY nspname});
my $last_oid = in_regression('SELECT max(oid) FROM pg_class');
my ($definitions, $contents) = (definitions(), contents(0));
my %outcomes = (equal => 0, named => 0, refused => 0);

sub trial
{
	my ($kind, $name) = @_;

	in_regression("DROP $kind $name CASCADE");
	my $state = catalog_state();
	my $output = $node->ctl(qw(copy restore), "--$kind", $name);
	my @lines = differences($output);

	if ($output !~ /^0 /)
	{
		note $output;
		ok($output =~ /^1 .*Nothing was restored/s && catalog_state() eq $state, "$kind $name is refused without a change");
		return 'refused';
	}
	my ($now, $rows) = (definitions(), contents($last_oid));
	my @changed = grep { ($definitions->{$_} // '') ne ($now->{$_} // '') } uniq sort keys %$definitions, keys %$now;
	my @other_rows = grep { $rows->{$_} ne ($contents->{$_} // '') } sort keys %$rows;
	my @faults = map { "not named: $_\n" . ($definitions->{$_} // '') . "\nis now:\n" . ($now->{$_} // '') }
	  grep { !is_named($_, $definitions->{$_} // $now->{$_}, @lines) } @changed;

	push @faults, map { "other rows: $_" } grep { $output !~ /table \Q$_\E: order of columns/ } @other_rows;
	push @faults, 'the comparison has failed' if $output =~ /could not/;
	push @faults, 'it names a difference, but there is none' if @lines && !@changed && !@other_rows;
	note $output if @lines || @faults;
	is(join("\n", @faults), '', "$kind $name is restored, with " . @lines . ' named differences');
	return @changed || @other_rows ? 'named' : 'equal';
}

$node->sql('DROP DATABASE regression (FORCE)');
like($node->ctl(qw(copy restore -d regression)), qr/^0 .*Success/s, 'the whole database is restored without --trust-owners');
is_deeply({ map { s/:.*//r } %{ contents(0) } }, { map { s/:.*//r } %$contents }, '... with the same number of rows in each table');
$node->sql('DROP DATABASE regression (FORCE); CREATE DATABASE regression TEMPLATE pristine STRATEGY file_copy');

is(scalar @tables, $count, "seed $seed has chosen the tables");
for my $target ((map { [ table => $_ ] } @tables), map { [ schema => $_ ] } @schemas)
{
	my $outcome = trial(@$target);

	$outcomes{$outcome}++;
	$node->sql('DROP DATABASE regression (FORCE); CREATE DATABASE regression TEMPLATE pristine STRATEGY file_copy') if $outcome ne 'equal';
	$last_oid = in_regression('SELECT max(oid) FROM pg_class');
}
cmp_ok($outcomes{refused}, '<=', $count / 10, 'few are refused: ' . join ', ', map { "$outcomes{$_} $_" } sort keys %outcomes);
$node->ctl(qw(copy remove));
done_testing();
