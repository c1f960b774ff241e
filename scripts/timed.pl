#!/usr/bin/perl
# timed.pl NAME COMMAND...: run a command, and append "WALL CPU NAME" in seconds to the file $TIMES.
#
# The CPU time includes processes whose parent was killed, as in many tests: this process adopts
# them (PR_SET_CHILD_SUBREAPER in prctl(2)).  It also kills those that outlive the command.
# INT and TERM are passed on to the command.

use strict;
use warnings;

use Time::HiRes qw(time);

use constant PR_SET_CHILD_SUBREAPER => 36;

sub children
{
	my @children;

	for my $path (glob '/proc/[0-9]*/stat')
	{
		open(my $file, '<', $path) or next;
		my ($pid, $parent) = (<$file> // '') =~ /^(\d+) \(.*\) \S (\d+)/;

		close $file;
		push @children, $pid if $parent && $parent == $$;
	}
	return @children;
}

my ($name, @command) = @ARGV;
my $began = time;

syscall(SYS_prctl(), PR_SET_CHILD_SUBREAPER, 1) if do 'syscall.ph';
my $child = fork // die "could not fork: $!\n";

if (!$child)
{
	exec { $command[0] } @command or die "could not run $command[0]: $!\n";
}
local @SIG{qw(INT TERM)} = (sub { kill $_[0], $child }) x 2;
1 while wait != $child;
my $status = $? & 127 ? 128 + ($? & 127) : $? >> 8;

while (my @left = children())
{
	kill 'KILL', @left;
	wait;
}
if ($ENV{TIMES})
{
	my (undef, undef, $user, $system) = times;

	open(my $file, '>>', $ENV{TIMES}) or die "could not open $ENV{TIMES}: $!\n";
	printf $file "%.0f %.0f %s\n", time - $began, $user + $system, $name;
	close $file or die "could not write $ENV{TIMES}: $!\n";
}
exit $status;
