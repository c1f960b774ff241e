#!/usr/bin/perl
# pool.pl JOBS < LIST: run commands, at most JOBS at a time and the longest first.
#
# Each line of LIST is a name and a command, separated by tabs, as are the command's words.
# t/times.txt has the wall and CPU time of each name.  Most tests wait more than they compute, so
# another is started while the running ones are expected to leave it some CPU time.

use strict;
use warnings;

use FindBin;
use List::Util qw(first sum0);
use POSIX qw(setsid);

# Tests with a short lease fail if they wait for a processor too long.
use constant USABLE_SHARE => 0.85;
use constant UNKNOWN_TIMES => { wall => 60, cpu => 20 };

sub without_server { my ($name) = @_; return $name =~ s/@\d+$//r; }

sub read_times
{
	my %times;

	open(my $file, '<', "$FindBin::Bin/../t/times.txt") or return;
	while (my $line = <$file>)
	{
		my ($wall, $cpu, $name) = $line =~ /^(\d+) (\d+) (.*)/ or next;

		$times{ without_server($name) } = { wall => $wall + 1, cpu => $cpu };
	}
	close $file;
	return %times;
}

sub start
{
	my ($job) = @_;
	my $pid = fork // die "could not fork: $!\n";

	return $pid if $pid;
	setsid();    # for a share of CPU time of its own
	open(STDIN, '<', '/dev/null') or die "could not open /dev/null: $!\n";
	exec "$FindBin::Bin/timed.pl", $job->{name}, @{ $job->{command} } or die "could not run timed.pl: $!\n";
}

my $max_jobs = shift;
my $capacity = USABLE_SHARE * qx(nproc);
my %times = read_times();
my (@waiting, %running);

while (my $line = <>)
{
	my ($name, @command) = split /[\t\n]/, $line;
	my $time = $times{ without_server($name) } // UNKNOWN_TIMES;

	push @waiting, { name => $name, command => \@command, wall => $time->{wall}, load => $time->{cpu} / $time->{wall} };
}
@waiting = sort { $b->{wall} <=> $a->{wall} || $a->{name} cmp $b->{name} } @waiting;

local @SIG{qw(INT TERM)} = (sub { @waiting = (); kill 'TERM', keys %running }) x 2;
while (@waiting || %running)
{
	my $free = $capacity - sum0(map { $_->{load} } values %running);
	my $next = keys %running < $max_jobs ? first { !%running || $waiting[$_]{load} <= $free } keys @waiting : undef;

	if (defined $next)
	{
		my $job = splice @waiting, $next, 1;

		$running{ start($job) } = $job;
	}
	else { delete $running{ wait() }; }
}
