# PostgresSuites: runs PostgreSQL's own test suites against a node.  The tests come from the source package of this Debian release,
# and their drivers from the installed server.  Nothing is compiled, so the statements that need regress.so fail on any server.

package PostgresSuites;

use strict;
use warnings;

use Carp qw(croak);
use PatroniCluster;

# The directory, the driver, and the schedule or the variable of the Makefile that lists the tests.
my %suites = (
	core => [ 'src/test/regress', 'regress/pg_regress', 'parallel_schedule' ],
	isolation => [ 'src/test/isolation', 'isolation/pg_isolation_regress', 'isolation_schedule' ],
	decoding => [ 'contrib/test_decoding', 'regress/pg_regress', 'REGRESS' ],
	decoding_isolation => [ 'contrib/test_decoding', 'isolation/pg_isolation_regress', 'ISOLATION' ],
);

# These print all slots, which includes those of the members, or expect max_replication_slots to be 4.
my %is_omitted = map { $_ => 1 } qw(ddl permissions slot);

# The expected plans assume PostgreSQL's defaults, and test_decoding its logical.conf.
my $options = '-c work_mem=4MB -c maintenance_work_mem=64MB -c effective_cache_size=4GB -c logical_decoding_work_mem=64kB';

sub major { return (PatroniCluster::run_command([ "$ENV{PG_BINDIR}/postgres", '--version' ]))[1] =~ /(\d+)/ && $1; }
sub drivers { return '/usr/lib/postgresql/' . major() . '/lib/pgxs/src/test'; }

# The directory of the source, which is downloaded once.  False without root, or if Debian's server of this version is not installed.
sub source
{
	my ($release) = PatroniCluster::slurp('/etc/os-release') =~ /^VERSION_CODENAME=(\w+)/m;
	my $package = 'postgresql-' . major();
	my $root = "/var/cache/patroni_bgw-tests/source-$package";

	return if $< != 0 || !$release || !-d drivers();

	# Tests that run at the same time share it.
	my ($status, @said) = PatroniCluster::run_command([ 'sh', '-ec', <<'END_OF_TEXT', $release, $root, $package ], timeout => 1800);
umask 022; mkdir -p "${1%/*}"; exec 9> "$1.lock"; flock 9
[ -e "$1/complete" ] || { rm -rf "$1"; scripts/debian-unpack.sh "$0" "$1" "source:$2"; touch "$1/complete"; }
END_OF_TEXT

	croak "could not get the source of $package: @said" if $status != 0;
	return "$root/usr/src/$package";
}

sub tests_of
{
	my ($directory, $list) = @_;

	return "--schedule=$directory/$list" if -e "$directory/$list";
	my ($names) = PatroniCluster::slurp("$directory/Makefile") =~ s/\\\n//gr =~ /^$list = (.*)/m;

	return grep { /^\w+$/ && !$is_omitted{$_} } split ' ', $names;
}

# Run a suite, or only the given tests of it, in a new database that remains: "regression" for the core suite.
# Returns { TEST => { passed, output } }.
sub run
{
	my ($node, $suite, @tests) = @_;
	my ($directory, $driver, $list) = @{ $suites{$suite} };
	my $input = source() . "/$directory";
	my $output = PatroniCluster::make_directory("$node->{directory}/$suite");
	local $ENV{PGOPTIONS} = $options;
	my ($status, $said, $errors) = PatroniCluster::run_command([ PatroniCluster::as_user(), 'env', '-C', $output, drivers() . "/$driver",
			"--bindir=$ENV{PG_BINDIR}", "--inputdir=$input", '--user=postgres', '--max-connections=6', "--port=$node->{port}",
			'--host=' . ($node->{sockets} // $node->{cluster}{sockets}), '--dbname=' . ($suite eq 'core' ? 'regression' : "${suite}_regression"),
			@tests ? @tests : tests_of($input, $list) ], timeout => 3600);
	my %results;

	croak "could not run the suite $suite: $said $errors" if $status != 0 && $status != 1;
	for my $file (glob "$output/results/*.out")
	{
		my ($name) = $file =~ m{([^/]+)[.]out$};

		# The report has the format of TAP from PostgreSQL 16 on.
		$results{$name} = { passed => scalar $said =~ /^ok \d+ +[-+] \Q$name\E | \Q$name\E +[.]{3} ok/m, output => PatroniCluster::slurp($file) =~ s/\Q$output\E/OUTPUT/gr };
	}
	return \%results;
}

1;
