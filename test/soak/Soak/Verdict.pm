# The checks of the soak test, as pure functions.  t/290_soak_verdict.pl tests them.
#
# A record describes one acknowledged write: { id, host, timeline, sent, acknowledged }.  The times are seconds on
# one clock, and the commit happened at some moment between them.
package Soak::Verdict;

use strict;
use warnings;

use List::Util qw(first max min sum0 uniq);

# Parse the lines of client.pl.  An incomplete last line is ignored; any other malformed line is an error.
sub parse_records
{
	my ($text) = @_;
	my @records;

	for my $line ($text =~ /(.*)\n/g)
	{
		my %record;

		@record{qw(id host timeline sent acknowledged)} = $line =~ /^(\d+) (\w+) (\d+) ([\d.]+) ([\d.]+)$/
			or die "malformed record: $line\n";
		push @records, \%record;
	}
	return @records;
}

# One message for each case of two writers.
#
# A term is one host on one timeline.  Two hosts were writable at once if a write on one began and ended between
# two writes of one term of the other.  An acknowledgement that merely arrives late proves nothing.
sub two_writers
{
	my (@records) = @_;
	my (%terms, @problems);

	push @{ $terms{"$_->{host} on timeline $_->{timeline}"} }, $_ for @records;
	for my $name (sort keys %terms)
	{
		my $host = $terms{$name}[0]{host};
		my $from = min map { $_->{acknowledged} } @{ $terms{$name} };
		my $to = max map { $_->{sent} } @{ $terms{$name} };
		my $other = first { $_->{host} ne $host && $_->{sent} > $from && $_->{acknowledged} < $to } @records;

		push @problems, "$other->{host} acknowledged write $other->{id} on timeline $other->{timeline} between two writes of $name"
			if $other;
	}
	return @problems;
}

# The records whose ID is not in the array $ids.
sub lost_writes
{
	my ($ids, @records) = @_;
	my %exists = map { $_ => 1 } @$ids;

	return grep { !$exists{ $_->{id} } } @records;
}

# Of the records in the array $lost, those that a change of site does not explain.  $sites maps hosts to their sites.
sub lost_within_site
{
	my ($sites, $lost, @records) = @_;
	my %site_of = map { $_->{timeline} => $sites->{ $_->{host} } } @records;
	my @timelines = sort { $a <=> $b } keys %site_of;
	my %is_last = map { $timelines[ $_ - 1 ] => 1 } grep { $site_of{ $timelines[$_] } ne $site_of{ $timelines[ $_ - 1 ] } } 1 .. $#timelines;

	return grep { !$is_last{ $_->{timeline} } } @$lost;
}

# A message for each time that the verdicts of one member, which are lines of observer.pl, contradicted the clients for
# more than $limit seconds.  A member that says that it cannot tell contradicts nobody.
sub wrong_verdicts
{
	my ($text, $limit, @records) = @_;
	my %has_write = map { int $_->{acknowledged} => 1 } @records;
	my ($since, $previous, $was_down, %problems) = (undef, 0, '');

	for my $line ($text =~ /(.*)\n/g)
	{
		my ($host, $time, $verdict, $reasons) = split / /, $line;
		my $is_down = $verdict eq 'down';
		my $is_writable = grep { $has_write{ int($time) + $_ } } -1 .. 1;
		my $is_wrong = ($is_down ? $is_writable : !$is_writable) && $reasons !~ /writes_unknown|leader_state_unknown|not_checked/;

		undef $since if !$is_wrong || $is_down ne $was_down || $time > $previous + 5;
		$since //= $time if $is_wrong;
		($previous, $was_down) = ($time, $is_down);
		$problems{$since} = sprintf '%s reported %s (%s) from %.0f to %.0f, but %s', $host, $verdict, $reasons, $since, $time,
			$is_down ? 'writes were acknowledged' : 'no write was acknowledged'
			if $is_wrong && $time > $since + $limit;
	}
	return @problems{ sort keys %problems };
}

# Parse the lines of observer.pl into samples: { host, time, verdict, reasons }.  An incomplete last line is ignored.
sub parse_samples
{
	my ($text) = @_;
	my @samples;

	for my $line ($text =~ /(.*)\n/g)
	{
		my %sample;

		@sample{qw(host time verdict reasons)} = $line =~ /^(\w+) ([\d.]+) (\w+) (.*)$/ or die "malformed sample: $line\n";
		push @samples, \%sample;
	}
	return @samples;
}

# The spans in which one member reported "healthy" and no client had a write acknowledged: { host, from, seconds }.
#
# A span has only what was observed.  It begins at a healthy sample, or at the last acknowledgement between two of them,
# and ends at a healthy sample.  A member that gives no sample for more than 3 s, the timeout of observer.pl, has no verdict
# in that time.
sub healthy_without_writes
{
	my ($samples, @records) = @_;
	my @times = sort { $a <=> $b } map { $_->{acknowledged} } @records;
	my ($previous, $span, @spans);

	for my $sample (@$samples)
	{
		my $written;

		$written = shift @times while @times && $times[0] <= $sample->{time};
		if ($sample->{verdict} ne 'healthy')
		{
			undef $previous;
			next;
		}
		my $is_continued = $previous && $sample->{time} <= $previous->{time} + 3;

		push @spans, $span = { host => $sample->{host}, from => $is_continued ? $written : $sample->{time} } if !$is_continued || defined $written;
		$span->{seconds} = $sample->{time} - $span->{from};
		$previous = $sample;
	}
	return @spans;
}

# A message for each of those spans that is longer than $limit seconds.
sub falsely_healthy
{
	my ($limit, @spans) = @_;

	return map { sprintf '%s reported healthy for %.1f s from %.1f, but no write was acknowledged', @{$_}{qw(host seconds from)} }
		grep { $_->{seconds} > $limit } @spans;
}

# How often the host that acknowledges the writes changed between $from and $to.
sub failovers
{
	my ($from, $to, @records) = @_;
	my @sorted = sort { $a->{sent} <=> $b->{sent} } @records;

	return scalar grep { $sorted[$_]{host} ne $sorted[ $_ - 1 ]{host} && $sorted[$_]{sent} > $from && $sorted[$_]{sent} < $to } 1 .. $#sorted;
}

# A message if there were more failovers than a fault allows; see Soak::Degradation for $effect.
sub excess_failovers
{
	my ($effect, @records) = @_;
	my $count = failovers(@{$effect}{qw(from to)}, @records);

	return if $count <= ($effect->{max_failovers} // $count);
	return sprintf '%d failovers from %.0f to %.0f (%s)', $count, @{$effect}{qw(from to text)};
}

# The longest time between $from and $to without an acknowledgement, in seconds.
sub longest_gap
{
	my ($from, $to, @records) = @_;
	my @times = ($from, (sort { $a <=> $b } grep { $_ > $from && $_ < $to } map { $_->{acknowledged} } @records), $to);

	return max map { $times[$_] - $times[ $_ - 1 ] } 1 .. $#times;
}

# Messages that say why the members are not healthy; none if they are.  A member is
# { name, role, has_write, streaming, synchronous }: role is undefined if the server does not answer, has_write tells
# whether it has a recent write, and the last two count its standbys.
sub unhealthy_members
{
	my ($is_synchronous, @members) = @_;
	my @primaries = grep { ($_->{role} // '') eq 'primary' } @members;
	my @problems;

	for my $member (@members)
	{
		push @problems, "$member->{name} does not accept queries" if !$member->{role};
		push @problems, "$member->{name} lacks a recent write" if $member->{role} && !$member->{has_write};
	}
	return (@problems, 'there are ' . @primaries . ' primaries') if @primaries != 1;
	my $streaming = sum0 map { $_->{streaming} // 0 } @members;

	push @problems, "$streaming standbys stream from $primaries[0]{name}" if $streaming != $#members;
	push @problems, "$primaries[0]{name} has no synchronous standby" if $is_synchronous && !$primaries[0]{synchronous};
	return @problems;
}

# A message unless all hosts have the same checksum.  An undefined checksum means that the data could not be read.
sub unequal_data
{
	my (%checksums) = @_;

	return if !grep({ !defined } values %checksums) && uniq(values %checksums) == 1;
	return join ', ', map { "$_ has " . ($checksums{$_} // 'no readable data') } sort keys %checksums;
}

# The lines of a log that report a crash.  The test itself sends SIGKILL, and PostgreSQL aborts when its disk is full.
sub crashes
{
	my ($log) = @_;

	return grep { /terminated by signal (?:4|7|8|11)\b|(?:supervisor|store) was terminated by signal 6\b|is not restarted/ } split /\n/, $log;
}

1;
