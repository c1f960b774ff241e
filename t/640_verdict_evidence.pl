# The verdict uses what the primary knows: a member that misses heartbeats is not shown as running, and commits
# with one copy, waiting commits and a slot that cannot be created are reasons.  No key expires during this test.

use strict;
use warnings;

use Heartbeats qw(wait_until_active);
use PatroniCluster;
use Test::More;

my $timeout_ms = 4000;
my $cluster = PatroniCluster->new('evidence', dcs => { LONG_LEASE, ttl => 600, heartbeat_timeout => $timeout_ms });

sub reasons_on
{
	my ($node) = @_;

	return ($node->try_sql(q{SELECT string_agg(concat_ws(':', code, member), ' ') FROM patroni.health_reason WHERE severity <> 'note'}))[1];
}

sub state_on
{
	my ($node, $member) = @_;

	return ($node->try_sql("SELECT state, lag IS NULL FROM patroni.member WHERE name = '$member->{name}'"))[1];
}

$cluster->start;
my $primary = wait_until_active($cluster, 3, $timeout_ms);
my ($lost, $observer) = $cluster->standbys_of($primary);

$cluster->settle;
$cluster->is_soon(sub { reasons_on($observer) }, '', 'the cluster is healthy');

# --- a slot that cannot be created ---

$cluster->edit_config({ slots => { broken => { type => 'logical', database => 'absent', plugin => 'pgoutput' } } });
$cluster->is_soon(sub { reasons_on($observer) }, "slot_missing:$primary->{name}", 'a slot that cannot be created is a reason');
like($observer->sql('SELECT message FROM patroni.health_reason'), qr/cannot create replication slot "broken"/, 'which names it');
$cluster->edit_config({ slots => undef });
$cluster->is_soon(sub { reasons_on($observer) }, '', 'until it is no longer wanted');

# --- a standby that is frozen keeps its key and its replication connection ---

$lost->freeze('all');
$cluster->is_soon(sub { reasons_on($observer) }, "member_unreachable:$lost->{name}", 'another standby reports the frozen member');
is($cluster->key_json("members/$lost->{name}")->{state}, 'running', 'whose own key is unchanged');
is(state_on($observer, $lost), 'unreachable|t', 'patroni.member shows neither its state nor its lag');
my ($health) = map { $_->{json}{health} } $observer->rest('/overview');
is(join(' ', map { $_->{name} } grep { $_->{is_candidate} } @{ $health->{members} }), $observer->{name}, 'it is no candidate');
like(join('', ($cluster->patroni_ctl('list'))[ 1, 2 ]), qr/$lost->{name} [^\n]*\| unreachable .*2 of 3 members up.*Power on/s,
	'list shows it as unreachable, and does not count it');
$lost->thaw;
$cluster->is_soon(sub { state_on($observer, $lost) }, 'streaming|f', 'it is shown as streaming when it responds again');
$cluster->is_soon(sub { reasons_on($observer) }, '', 'and the cluster is healthy');

# --- standbys that respond, but confirm no WAL ---

$primary->freeze_senders;
$primary->sql('SET synchronous_commit = local; CREATE TABLE unconfirmed ()');
$cluster->is_soon(sub { $cluster->key_json("members/$primary->{name}")->{commits_wait} ? 1 : 0 }, 1, 'the primary publishes that commits wait');
$cluster->is_soon(sub { reasons_on($observer) }, "commits_blocked:$primary->{name}", 'and a standby reports it');
$primary->thaw;
$cluster->is_soon(sub { reasons_on($observer) }, '', 'until they are confirmed');

# --- no standby ---

$_->stop for $lost, $observer;
$cluster->is_soon(sub { join ' ', grep { !/^member_/ } split / /, reasons_on($primary) }, 'single_copy no_candidate',
	'without standbys, commits have one copy');

done_testing();
