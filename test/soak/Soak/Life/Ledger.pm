# Which acknowledged rows a copy of the data must have, as pure functions.  t/290_soak_verdict.pl tests them.
#
# Records are those of Soak::Verdict.  A moment is { earliest, latest }, on their clock.  A rollback is { at, to }: at
# that time, a restore or "upgrade back" returned the cluster to the moment "to".  Rollbacks are listed oldest first.
package Soak::Life::Ledger;

use strict;
use warnings;

use List::Util qw(first max);

sub moment { my ($earliest, $latest) = @_; return { earliest => $earliest, latest => $latest // $earliest }; }

# Whether the row was 'present' or 'absent' at that moment, or may have been 'either'.
sub expectation
{
	my ($record, $moment, $rollbacks) = @_;

	for my $rollback (reverse @$rollbacks)
	{
		$moment = $rollback->{to} if $rollback->{at} <= $moment->{earliest} && $record->{sent} <= $rollback->{at};
	}
	return $record->{sent} > $moment->{latest} ? 'absent' : $record->{acknowledged} <= $moment->{earliest} ? 'present' : 'either';
}

# Messages that say how the IDs in the array $ids differ from the data of that moment.
sub differences
{
	my ($ids, $moment, $rollbacks, @records) = @_;
	my %exists = map { $_ => 1 } @$ids;
	my @wrong = grep { expectation($_, $moment, $rollbacks) eq ($exists{ $_->{id} } ? 'absent' : 'present') } @records;
	my @missing = map { $_->{id} } grep { !$exists{ $_->{id} } } @wrong;
	my @extra = map { $_->{id} } grep { $exists{ $_->{id} } } @wrong;

	return (@missing ? 'lacks ' . @missing . " acknowledged rows ($missing[0] to $missing[-1])" : (),
		@extra ? 'has ' . @extra . " rows that it should not have ($extra[0] to $extra[-1])" : ());
}

# The time of the rollback of a command that began at $began.  The clients write meanwhile, and a failover may precede
# or follow it.  So it is the last change of the timeline that directly follows a missing row, or else the first change.
sub rollback_time
{
	my ($ids, $began, @records) = @_;
	my %exists = map { $_ => 1 } @$ids;
	my @sorted = sort { $a->{sent} <=> $b->{sent} } @records;
	my @ends = map { $sorted[ $_ - 1 ] } grep { $sorted[$_]{sent} > $began && $sorted[$_]{timeline} != $sorted[ $_ - 1 ]{timeline} } 1 .. $#sorted;
	my $end = (first { !$exists{ $_->{id} } } reverse @ends) // $ends[0];

	return max $began, $end ? $end->{sent} : ();
}

1;
