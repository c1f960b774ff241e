# The checks of "make soak" fail on records of a cluster that misbehaves, and pass on those of one that does not.

use strict;
use warnings;

use lib 'test/soak';

use List::Util qw(uniq);
use Soak::Degradation;
use Soak::Faults;
use Soak::Life::Ledger;
use Soak::Life::Plan;
use Soak::Verdict;
use Test::More;

# Each argument is a line of a client: "id host timeline sent acknowledged".
sub records { my (@lines) = @_; return Soak::Verdict::parse_records(join '', map { "$_\n" } @lines); }
sub two_writers { my (@lines) = @_; return [ Soak::Verdict::two_writers(records(@lines)) ]; }

is_deeply([ Soak::Verdict::parse_records("1 a 2 3.5 4.5\n2 a 2 5") ],
	[ { id => 1, host => 'a', timeline => 2, sent => 3.5, acknowledged => 4.5 } ], 'an incomplete last record is ignored');
like(eval { records('1 a x 3 4') } // $@, qr/malformed record: 1 a x/, 'a malformed record is an error');

is_deeply(two_writers('1 a 1 1 2', '2 b 2 3 4', '3 a 3 5 6'), [], 'a failover and a failback are not two writers');
is_deeply(two_writers('1 a 1 1 2', '2 a 1 3 20', '3 b 2 10 11', '4 b 2 21 22'), [], 'nor is an acknowledgement that arrives late');
is_deeply(two_writers('1 a 1 1 2', '2 b 2 3 4', '3 a 1 5 6'),
	['b acknowledged write 2 on timeline 2 between two writes of a on timeline 1'], 'one write on the former primary is');
is(scalar @{ two_writers('1 a 2 1 2', '2 b 2 3 4', '3 a 2 5 6', '4 b 2 7 8') }, 2, 'and so are two hosts on one timeline');

my @records = records('1 a 1 1 2', '2 a 1 3 4', '3 b 2 14 15');
is_deeply([ Soak::Verdict::lost_writes([ 1, 2, 3, 4 ], @records) ], [], 'a row without an acknowledgement is allowed');
is_deeply([ Soak::Verdict::lost_writes([ 1, 3 ], @records) ], [ $records[1] ], 'an acknowledgement without a row is a lost write');
is(Soak::Verdict::longest_gap(0, 16, @records), 11, 'the longest gap between writes');
is(Soak::Verdict::longest_gap(0, 40, @records), 25, 'a gap at the end counts too');

is_deeply([ Soak::Verdict::lost_within_site({ a => 'north', b => 'south' }, \@records, @records) ], [ $records[2] ], 'a change of site may lose writes');
is(scalar Soak::Verdict::lost_within_site({ a => '', b => '' }, \@records, @records), 3, 'a failover within a site may not');

# Writes are acknowledged in the first 30 of 60 seconds.  The member reports $before until the second $change.
sub wrong_verdicts
{
	my ($before, $change, $after) = @_;
	my $text = join '', map { "a $_ " . ($_ < $change ? $before : $after) . "\n" } 1 .. 60;

	return join '; ', Soak::Verdict::wrong_verdicts($text, 10, records(map { "$_ a 1 $_ $_" } 1 .. 30));
}

is(wrong_verdicts('healthy ', 40, 'down no_leader'), '', 'a verdict may be late');
is(wrong_verdicts('healthy ', 50, 'down no_leader'), 'a reported healthy () from 32 to 49, but no write was acknowledged', 'but only up to the limit');
like(wrong_verdicts('healthy ', 10, 'down no_leader'), qr/down \(no_leader\) from 10 to 31, but writes were/, 'a false alarm');
is(wrong_verdicts('healthy ', 10, 'down no_leader,writes_unknown'), '', 'a member that cannot tell');

# Writes are acknowledged at the times in the array $writes.  The member reports "healthy" at the times in the array
# $healthy, and "degraded" at the other arguments.
sub falsely_healthy
{
	my ($writes, $healthy, @degraded) = @_;
	my %verdicts = ((map { $_ => 'healthy ' } @$healthy), map { $_ => 'degraded crashes' } @degraded);
	my @samples = Soak::Verdict::parse_samples(join '', map { "a $_ $verdicts{$_}\n" } sort { $a <=> $b } keys %verdicts);

	return join '; ', Soak::Verdict::falsely_healthy(5, Soak::Verdict::healthy_without_writes(\@samples, records(map { "1 b 1 0 $_" } @$writes)));
}

is(falsely_healthy([ 1 .. 30 ], [ 1 .. 30 ]), '', 'healthy while another host acknowledges writes');
is(falsely_healthy([ 1 .. 10 ], [ 1 .. 15 ], 16 .. 30), '', 'healthy for 5 s after the last write');
is(falsely_healthy([ 1 .. 9, 9.9 ], [ 1 .. 15 ], 16 .. 30), 'a reported healthy for 5.1 s from 9.9, but no write was acknowledged', 'but no longer');
like(falsely_healthy([ 1 .. 10, 18 .. 30 ], [ 1 .. 30 ]), qr/^a reported healthy for 7.0 s from 10.0[^;]*$/, 'an outage that the verdict never showed');
like(falsely_healthy([ 1 .. 10, 30 ], [ 1 .. 10, 20 .. 30 ], 11 .. 19), qr/for 9.0 s from 20.0/, 'healthy too early');
is(falsely_healthy([ 1 .. 10 ], [ 1 .. 14, 16 .. 20 ], 15), '', 'another verdict ends a span');
is(falsely_healthy([ 1 .. 10 ], [ 1 .. 11, 25, 26 ], 27), '', 'a frozen host has no verdict');
like(falsely_healthy([ 1 .. 10 ], [ 1 .. 11, 25 .. 31 ]), qr/for 6.0 s from 25.0/, 'but it has one when it continues');
like(falsely_healthy([ 1 .. 10 ], [ 1 .. 12, 14, 16 ]), qr/for 6.0 s from 10.0/, 'slow responses hide nothing');
like(eval { Soak::Verdict::parse_samples("a healthy\n") } // $@, qr/malformed sample: a healthy/, 'a malformed sample is an error');

my @moves = records('1 a 1 1 2', '4 a 3 30 31', '2 b 2 10 11', '3 b 2 20 21');
my %loop = (from => 5, to => 40, text => 'crashes', max_failovers => 1);
is(Soak::Verdict::excess_failovers(\%loop, @moves), '2 failovers from 5 to 40 (crashes)', 'a crash loop with two failovers');
ok(!Soak::Verdict::excess_failovers({ %loop, to => 25 }, @moves), 'a failover after the fault does not count');
ok(!Soak::Verdict::excess_failovers({ %loop, from => 15 }, @moves), 'nor does one before it');
ok(!Soak::Verdict::excess_failovers({ %loop, max_failovers => undef }, @moves), 'other faults have no limit');

# The problems of a healthy cluster after these changes to its members.
sub unhealthy
{
	my ($is_synchronous, %changes) = @_;
	my %members = (a => { role => 'primary', streaming => 2, synchronous => 2 }, map { $_ => { role => 'replica' } } qw(b c));

	return join '; ', Soak::Verdict::unhealthy_members($is_synchronous,
		map { +{ name => $_, has_write => 1, %{ $members{$_} }, %{ $changes{$_} // {} } } } sort keys %members);
}

is(unhealthy(1), '', 'three healthy members');
is(unhealthy(1, b => { role => undef }), 'b does not accept queries', 'a member that is down');
is(unhealthy(1, c => { has_write => 0 }), 'c lacks a recent write', 'a standby that does not replay');
is(unhealthy(1, a => { streaming => 1 }), '1 standbys stream from a', 'a standby that does not stream');
is(unhealthy(1, a => { role => 'replica' }), 'there are 0 primaries', 'no primary');
is(unhealthy(1, b => { role => 'primary' }), 'there are 2 primaries', 'two primaries');
is(unhealthy(1, a => { synchronous => 0 }), 'a has no synchronous standby', 'commits that wait for no standby');
is(unhealthy(0, a => { synchronous => 0 }), '', 'which is healthy in asynchronous mode');

ok(!Soak::Verdict::unequal_data(a => 1, b => 1, c => 1), 'equal data');
is(Soak::Verdict::unequal_data(a => 1, b => 2, c => 1), 'a has 1, b has 2, c has 1', 'different data');
ok(Soak::Verdict::unequal_data(a => undef, b => undef, c => undef), 'unreadable data is not equal data');

my @crashes = ('background worker "x" (PID 7) was terminated by signal 11: Segmentation fault',
	'supervisor was terminated by signal 6', 'supervisor exited with code 3 and is not restarted');
my @expected = ('store was terminated by signal 9', 'server process (PID 7) was terminated by signal 6: Aborted', 'store exited with code 1');
is_deeply([ Soak::Verdict::crashes(join "\n", @expected, @crashes) ], \@crashes, 'crashes are told from the effects of faults');

my @kinds = Soak::Faults::kinds();
my @plans = map { [ Soak::Faults::plan($_, scalar @kinds, @kinds) ] } 1, 2, 1;
is_deeply($plans[2], $plans[0], 'a seed determines the faults');
isnt($plans[1][0]{target}, $plans[0][0]{target}, 'another seed gives other faults');
is_deeply([ sort map { $_->{kind} } @{ $plans[0] } ], \@kinds, 'every kind occurs before one is repeated');
is(scalar(uniq grep { $_ } map { Soak::Degradation::variant($_) } Soak::Faults::plan($_, 2 * @kinds + 2, @kinds)), 8,
	"two rounds of seed $_ have every variant of repository, exhaust and crashes")
	for 1, 2;

# Row N is sent at 10 N.  After row 3 the cluster returns to row 1, and after row 5 to row 2, which had been undone.
my @life = records('1 a 1 10 11', '2 a 1 20 21', '3 a 1 30 31', '4 b 2 40 41', '5 b 2 50 51', '6 a 3 60 61');
my @rollbacks = ({ at => 35, to => Soak::Life::Ledger::moment(15) }, { at => 55, to => Soak::Life::Ledger::moment(25) });

sub differences
{
	my ($time, @ids) = @_;

	return join '; ', Soak::Life::Ledger::differences(\@ids, Soak::Life::Ledger::moment($time), \@rollbacks, @life);
}

is(differences(32, 1, 2, 3), '', 'a backup keeps the rows that are undone later');
is(differences(52, 1, 4, 5), '', 'a restore undoes the rows after its target');
is(differences(70, 1, 2, 6), '', 'a restore to an abandoned timeline brings rows back');
is(differences(70, 1, 6), 'lacks 1 acknowledged rows (2 to 2)', 'a restore that ends too early');
is(differences(52, 1 .. 5), 'has 2 rows that it should not have (2 to 3)', 'a restore that did nothing');
is(differences(20.5, 1) . differences(20.5, 1, 2), '', 'a write in progress may be present or not');
is(Soak::Life::Ledger::rollback_time([ 1, 4, 5, 6 ], 25, @life), 30, 'a failover after a restore undoes nothing');
is(Soak::Life::Ledger::rollback_time([ 1, 6 ], 25, @life), 50, 'the rows between a failover and the restore are undone');
is(Soak::Life::Ledger::rollback_time([ 1, 5, 6 ], 25, @life), 30, 'a restore does not explain the loss of a later row');

my @lives = map { [ Soak::Life::Plan::layout($_, 'data=debian'), Soak::Life::Plan::steps($_, 4, [qw(backup restore)], [qw(none power)]) ] } 1, 2, 1;
is_deeply($lives[2], $lives[0], 'a seed determines the layout and the operations');
isnt($lives[1][1]{operation}{target}, $lives[0][1]{operation}{target}, 'another seed gives other operations');
is($lives[0][0]{data}, 'debian', 'a part of the layout can be fixed');

done_testing();
