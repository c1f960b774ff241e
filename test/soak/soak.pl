#!/usr/bin/perl
# soak.pl: run a cluster of several hosts under random faults and check that it loses nothing and repairs itself.
# "make soak" runs it from the top of the source tree.
#
# All processes, mounts and network devices of a run belong to namespaces without a name, whose first process is
# controller.pl, life.pl or application.pl.  The kernel removes them when that process exits, and runs cannot interfere
# with each other.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use Cwd qw(abs_path);
use File::Path qw(remove_tree);
use File::Spec;
use File::Temp qw(tempdir);
use Getopt::Long;
use POSIX qw(_exit);
use Soak::Application::Events;
use Soak::Faults;
use Soak::Life::Plan;
use Soak::System qw(children_of run);
use Soak::Topology;

my $USAGE = <<"END";
usage: $0 [OPTION...]
  --seed N        chooses the faults; default: a random one
  --minutes N     how long faults are injected; default: 20
  --topology NAME ${\ join ', ', Soak::Topology::names() }
  --mode MODE     synchronous (default), asynchronous, life for operations instead of faults, or application
  --heartbeat MS  sets heartbeat_timeout; default: 2000, as setup does, or 8000 for life; 0 is off
  --faults LIST   the kinds of faults; default: ${\ join ',', Soak::Faults::kinds() }
  --patience N    seconds that the cluster may take to become healthy; default: 480
  --keep          keep the logs of a successful run too
  --source DIR    build and test this source tree; default: the current one
with --mode life:
  --operations LIST    default: ${\ join ',', Soak::Life::Plan::choices('operations') }
  --disturbances LIST  default: ${\ join ',', Soak::Life::Plan::choices('disturbances') }
  --layout LIST        overrides what is drawn: ${\ join ',', Soak::Life::Plan::choices('layout') }
  --servers LIST       the versions of PostgreSQL, in ascending order; default: 15.18,16,17,18
with --mode application:
  --faults LIST        runs these once, in this order; default: random rounds of ${\ join ',', Soak::Application::Events::kinds() }
  --servers VERSION    the version of PostgreSQL; default: that of pg_config
  --heartbeat MS       also multiplies the other timeouts of the cluster, for a busy machine
END

my %option = (seed => 1 + int rand 999_999, minutes => 20, topology => 'default', mode => 'synchronous', source => '.',
	layout => '', (map { $_ => join ',', Soak::Life::Plan::choices($_) } qw(operations disturbances)), patience => 480);

sub refuse
{
	my ($message) = @_;

	print {*STDERR} $message;
	exit 2;
}

GetOptions(\%option, qw(seed=i minutes=i topology=s mode=s heartbeat=i faults=s patience=i source=s operations=s disturbances=s layout=s servers=s keep help))
	&& !@ARGV or refuse($USAGE);
if ($option{help})
{
	print $USAGE;
	exit 0;
}
my $is_life = $option{mode} eq 'life';
my $is_application = $option{mode} eq 'application';
$option{servers} //= $is_life ? '15.18,16,17,18' : '';
$option{faults} //= $is_application ? '' : join ',', Soak::Faults::kinds();
$option{heartbeat} //= $is_life ? 8000 : 2000;
for my $name (qw(operations disturbances layout))
{
	my $choice = join '|', Soak::Life::Plan::choices($name);

	next if $name eq 'layout' && $option{layout} eq '';
	refuse("invalid value for --$name: \"$option{$name}\"\n$USAGE") if ",$option{$name}" !~ /^(?:,(?:$choice))+$/;
}
refuse("invalid value for --servers: \"$option{servers}\"\n$USAGE") if $is_life ? ",$option{servers}" !~ /^(?:,\d+(?:\.\d+)?)+$/ : $option{servers} !~ /^(?:\d+(?:\.\d+)?)?$/;
refuse("\"$option{source}\" is not a source tree of patroni_bgw\n") if !-e "$option{source}/patroni_bgw.control";
refuse("--mode $option{mode} needs the default topology\n") if ($is_life || $is_application) && $option{topology} ne 'default';
my @kinds = split /,/, $option{faults};
my %is_kind = map { $_ => 1 } $is_application ? Soak::Application::Events::kinds() : Soak::Faults::kinds();
refuse("invalid value for --faults: \"$option{faults}\"\n$USAGE") if (!@kinds && !$is_application) || grep { !$is_kind{$_} } @kinds;
refuse("invalid value for --mode: \"$option{mode}\"\n$USAGE") if $option{mode} !~ /^(?:a?synchronous|life|application)$/;
refuse("invalid value for --topology: \"$option{topology}\"\n$USAGE") if !grep { $_ eq $option{topology} } Soak::Topology::names();
refuse("Citus is not installed\n") if $option{topology} eq 'citus' && !-e run($ENV{PG_CONFIG} // 'pg_config', '--pkglibdir') . '/citus.so';
refuse("--$_ must be at least 1\n") for grep { $option{$_} < 1 } qw(seed minutes patience);
refuse("the soak test must run as root, because it creates namespaces and loop devices\n") if $> != 0;

STDOUT->autoflush(1);
print "seed $option{seed}, $option{topology}, $option{mode}, $option{minutes} minutes\n";

my $logs = File::Spec->rel2abs(tempdir('patroni_soak.XXXXXX', TMPDIR => 1));
my ($pid, $stopped_by);

sub stop
{
	($stopped_by) = @_;
	kill 'KILL', children_of($pid) if $pid;
	alarm 1;    # again, in case the controller had not started yet
	return;
}

# Runs that share a source tree build one after the other.
sub make
{
	my (@arguments) = @_;

	return run('flock', $option{source}, $ENV{MAKE} // 'make', '-s', '-C', $option{source}, "DESTDIR=$logs/install", @arguments);
}

# Get each server, and install the modules.  Returns the major version and the directory of each.
sub install_servers
{
	my @servers;

	for my $version (split /,/, $option{servers})
	{
		my ($config) = run('scripts/server.sh', $version, "build/servers/$version") =~ /(.*)\z/;

		make('install-modules', 'PG_CONFIG=' . abs_path($config), "BUILD=build/$version", 'COMMON=build');
		push @servers, int $version, run($config, '--bindir') =~ s{/bin$}{}r;
	}
	return @servers;
}

# Get a pgBackRest that supports all servers, and the proxies.  Returns their directory.
sub install_tools
{
	run(qw(scripts/newer-programs.sh build/servers/tools/bin pgbouncer:pgbouncer haproxy:haproxy pgbackrest:pgbackrest));
	die "could not get a newer pgBackRest\n" unless -x 'build/servers/tools/bin/pgbackrest';
	return abs_path('build/servers/tools/bin');
}

# Returns the arguments of life.pl.
sub prepare_life
{
	my @servers = install_servers();

	return (@option{qw(seed minutes heartbeat patience operations disturbances layout)}, install_tools(), @servers);
}

# Install the server, and the application's background worker.  Returns the arguments of application.pl.
sub prepare_application
{
	my @server = install_servers();
	my ($headers, $libraries) = split /\n/, run(@server ? "$server[1]/bin/pg_config" : $ENV{PG_CONFIG} // 'pg_config', qw(--includedir-server --pkglibdir));

	run(qw(cc -shared -fPIC), "-I$headers", @server ? "-I$server[1]/include" : (), '-o', "$logs/install$libraries/soak_scheduler.so", "$FindBin::RealBin/scheduler.c");
	return (@option{qw(seed minutes heartbeat patience faults)}, @server ? (install_tools(), @server) : ());
}

sub run_controller
{
	my $bindir = run($ENV{PG_CONFIG} // 'pg_config', '--bindir');

	umask 022;
	system('scripts/install-deps.sh', 'soak') == 0 or die "could not install the packages that the test needs\n";
	make('install', 'PREFIX=/usr/local');
	my @arguments = $is_life ? prepare_life() : $is_application ? prepare_application() : (@option{qw(seed minutes topology mode heartbeat patience)}, @kinds);
	print "logs: $logs\n";

	$pid = fork // die "could not fork: $!\n";
	if ($pid == 0)
	{
		# No PG* or PATRONI_* variable and no proxy setting reaches the hosts.
		local %ENV = (PATH => '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', LANG => 'C.UTF-8', TZ => 'UTC', PG_BINDIR => $bindir);
		exec(qw(setsid setpriv --pdeathsig KILL unshare --net --mount --ipc --pid --fork --kill-child --mount-proc), $^X,
			"$FindBin::RealBin/" . ($is_life || $is_application ? "$option{mode}.pl" : 'controller.pl'), $logs, @arguments)
			or _exit(127);
	}
	alarm($stopped_by ? 1 : 60 * $option{minutes} + 6 * $option{patience} + ($is_application ? 1800 : 900));
	waitpid $pid, 0;
	undef $pid;
	return $?;
}

local @SIG{qw(INT TERM HUP ALRM)} = (sub { stop($stopped_by // $_[0]) }) x 4;
my $status = eval { run_controller() };
my $error = $@;

remove_tree("$logs/install");
remove_tree($logs) if defined $status && $status == 0 && !$option{keep};
rmdir $logs;
if ($stopped_by || !defined $status || ($status != 0 && $status != 1 << 8))
{
	print $stopped_by ? ($stopped_by eq 'ALRM' ? "the test timed out\n" : "interrupted\n") : $error || "the test ended abnormally\n";
	print "the logs are kept in $logs\n" if -d $logs;
	print "0 passed, 1 failed\n";
	exit 1;
}
exit $status >> 8;
