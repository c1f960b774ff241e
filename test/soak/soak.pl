#!/usr/bin/perl
# soak.pl: run a cluster of several hosts under random faults and check that it loses nothing and repairs itself.
# "make soak" runs it from the top of the source tree.
#
# All processes, mounts and network devices of a run belong to namespaces without a name, whose first process is
# controller.pl.  The kernel removes them when that process exits, and runs cannot interfere with each other.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use File::Path qw(remove_tree);
use File::Spec;
use File::Temp qw(tempdir);
use Getopt::Long;
use POSIX qw(_exit);
use Soak::Faults;
use Soak::System qw(children_of run);
use Soak::Topology;

my $USAGE = <<"END";
usage: $0 [OPTION...]
  --seed N        chooses the faults; default: a random one
  --minutes N     how long faults are injected; default: 20
  --topology NAME ${\ join ', ', Soak::Topology::names() }
  --mode MODE     synchronous (default) or asynchronous
  --heartbeat MS  sets heartbeat_timeout; default: 2000, as setup does; 0 is off
  --faults LIST   the kinds of faults; default: ${\ join ',', Soak::Faults::kinds() }
  --patience N    seconds that the cluster may take to become healthy; default: 480
  --keep          keep the logs of a successful run too
END

my %option = (seed => 1 + int rand 999_999, minutes => 20, topology => 'default', mode => 'synchronous', heartbeat => 2000, faults => join(',', Soak::Faults::kinds()), patience => 480);

sub refuse
{
	my ($message) = @_;

	print {*STDERR} $message;
	exit 2;
}

GetOptions(\%option, qw(seed=i minutes=i topology=s mode=s heartbeat=i faults=s patience=i keep help)) && !@ARGV or refuse($USAGE);
if ($option{help})
{
	print $USAGE;
	exit 0;
}
my @kinds = split /,/, $option{faults};
my %is_kind = map { $_ => 1 } Soak::Faults::kinds();
refuse("invalid value for --faults: \"$option{faults}\"\n$USAGE") if !@kinds || grep { !$is_kind{$_} } @kinds;
refuse("invalid value for --mode: \"$option{mode}\"\n$USAGE") if $option{mode} !~ /^a?synchronous$/;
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

sub run_controller
{
	my $bindir = run($ENV{PG_CONFIG} // 'pg_config', '--bindir');

	umask 022;
	system('scripts/install-deps.sh', 'soak') == 0 or die "could not install the packages that the test needs\n";
	run($ENV{MAKE} // 'make', '-s', 'install', "DESTDIR=$logs/install", 'PREFIX=/usr/local');
	print "logs: $logs\n";

	$pid = fork // die "could not fork: $!\n";
	if ($pid == 0)
	{
		# No PG* or PATRONI_* variable and no proxy setting reaches the hosts.
		local %ENV = (PATH => '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', LANG => 'C.UTF-8', TZ => 'UTC', PG_BINDIR => $bindir);
		exec(qw(setsid setpriv --pdeathsig KILL unshare --net --mount --ipc --pid --fork --kill-child --mount-proc), $^X,
			"$FindBin::RealBin/controller.pl", $logs, @option{qw(seed minutes topology mode heartbeat patience)}, @kinds)
			or _exit(127);
	}
	alarm($stopped_by ? 1 : 60 * $option{minutes} + 6 * $option{patience} + 900);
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
