# The cluster switches over to the preferred primary within the window, without losing a commit,
# and returns to it after a failover.

use strict;
use warnings;

use POSIX qw(strftime);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('preferred', members => 2, dcs => { SHORT_LEASE });
$cluster->start;
$cluster->settle;
my $first = $cluster->leader;
my ($preferred) = $cluster->standbys;

# A window between two numbers of hours from now.
sub prefer
{
	my (@hours) = @_;
	my $window = join '-', map { strftime('%H:%M', gmtime(time + 3600 * $_)) } @hours;

	$first->sql(qq{SELECT patroni.edit_config('{"preferred_primary": {"member": "$preferred->{name}", "window": "$window", "stable_for": 2}}')});
	return;
}

my (undef, undef, $error) = $first->try_sql(q{SELECT patroni.edit_config('{"preferred_primary": {"window": "2-4"}}')});
like($error, qr/preferred_primary.window.*"2-4" is not a time window/, 'an invalid window is refused');

$first->ctl(qw(edit-config --force --set preferred_primary.member=nobody));
like($first->ctl('check'), qr/preferred primary is down, or no member/, 'check notes a name that no member has');

prefer(2, 3);
unlike($first->ctl('check'), qr/preferred primary/, '... but not that of a member');
$first->wait_for_log(qr/not switching over to the preferred primary "$preferred->{name}": the time is outside the window/);
is($cluster->key('leader'), $first->{name}, 'outside the window the leader stays');

$first->sql('CREATE TABLE t AS SELECT 1');
prefer(-1, 1);
$cluster->wait_for_leader(is => $preferred);
like($first->log_text, qr/preferred_primary requested a switchover to "$preferred->{name}": it has been a healthy standby for 2 s/,
	'within the window it switches over, and logs why');
$cluster->settle;
is($preferred->sql('TABLE t'), 1, 'the new primary has the data');

$preferred->stop;
$cluster->wait_for_leader(is => $first);
my $offset = $first->log_size;
$preferred->start;
$cluster->wait_for_leader(is => $preferred);
like($first->log_text($offset), qr/must first be a healthy standby.*preferred_primary requested/s, 'after a failover it waits, and switches back');

done_testing();
