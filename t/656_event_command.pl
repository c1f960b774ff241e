# postgresql.event_command is told once of each change of the leader and the verdict.  One that hangs delays nothing.

use strict;
use warnings;

use JSON::PP qw(decode_json);
use List::Util qw(first);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('events', members => 2, config => sub {
	my $base = $_[0]{cluster}{base};

	$_[1]{postgresql}{event_command} = "sh -c 'cat >> $base/events; while test -e $base/hang; do sleep 0.2; done; test ! -e $base/fail'";
});
my $base = $cluster->{base};
my $n_seen = 0;

sub events { my @all = map { decode_json($_) } PatroniCluster::slurp("$base/events") =~ /(.*)\n/g; return @all[ $n_seen .. $#all ]; }
sub forget_events { $n_seen += () = events(); return; }

sub event_to
{
	my ($to, $node) = @_;

	return $cluster->wait_for("$node->{name} reports $to", sub { first { $_->{to} eq $to && $_->{member} eq $node->{name} } events() });
}

PatroniCluster::spew("$base/events", '');
$cluster->start;
$cluster->create_writes_table;
my $one = $cluster->settle;
my ($two) = $cluster->standbys;
is(event_to('healthy', $one)->{text}, 'cluster "test-events" is healthy', 'the leader reports its verdict');
forget_events();

my $writer = $cluster->writer(interval_ms => 100);
$writer->wait_for_more(2);
PatroniCluster::spew("$base/$_", '') for qw(hang fail);
$cluster->switch_to($two);
my $event = event_to($two->{name}, $two);
is_deeply([ @{$event}{qw(event scope from cause)} ], [ 'leader_changed', 'test-events', $one->{name}, 'switchover' ], 'the new leader reports a switchover');
like($event->{text}, qr/new leader "$two->{name}" \(switchover\); writes stopped for (?:up to|about) [\d.]+ s$/, '... and how long writes stopped');

$cluster->settle;
$writer->wait_for_more(2);
$cluster->switch_to($one);    # a member whose command hangs hands over
unlink "$base/hang";
$two->soon_logs('a failure is logged', qr/event_command exited with exit code 1, for this event: cluster "test-events" has the new leader/);
unlink "$base/fail";
event_to($one->{name}, $one);
$cluster->settle;
is(scalar(grep { $_->{event} eq 'leader_changed' } events()), 2, 'each change is reported once');
forget_events();

$writer->wait_for_more(2);
$one->kill9;
$event = event_to($two->{name}, $two);
is_deeply([ @{$event}{qw(from cause)} ], [ $one->{name}, 'lease_expired' ], 'a failover is reported with its cause');
cmp_ok($event->{without_writes_ms}, '>', 0, '... and its outage');
$cluster->soon('the verdict is reported with its reasons', sub {
	first { $_->{code} =~ /^member_(?:down|unreachable)$/ && $_->{member} eq $one->{name} } map { @{ $_->{reasons} } } grep { $_->{to} eq 'degraded' } events();
});
$writer->stop;
forget_events();

$one->start;
is(event_to('healthy', $two)->{from}, 'degraded', 'so is the recovery');

$two->{config}{postgresql}{event_command} = "$base/missing --now";
$two->reconfigure;
$two->soon_logs('a wrong program is reported before it is needed', qr/event_command cannot run: ".*missing" is not an executable/);

done_testing();
