#!/usr/bin/perl
# pool.pl JOBS < LIST: run commands, at most JOBS at a time and the longest first.
#
# Each line of LIST is a name and a command, separated by tabs, as are the command's words.
# t/times.txt has the wall and CPU time of each name.  Most tests wait more than they compute, so
# another is started while the running ones are expected to leave it some CPU time.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::Bin/../t/lib";
use List::Util qw(first sum0);
use POSIX qw(setsid);
use TestPlan;

# Tests with a short lease fail if they wait for a processor too long.
use constant USABLE_SHARE => 0.85;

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
my $plan = TestPlan->new;
my (@waiting, %running);

while (my $line = <>)
{
	my ($name, @command) = split /[\t\n]/, $line;
	my $time = $plan->time_of($name);

	push @waiting, { name => $name, command => \@command, wall => $time->{wall}, load => $time->{cpu} / ($time->{wall} + 1) };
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
