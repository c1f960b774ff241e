# SQL commands between members of this release and of the previous one, and commands for a member that cannot become ready.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use TwoReleases;

plan skip_all => 'the previous release is not built' unless has_old_release();

local $ENV{PATRONI_TEST_PROFILE} = 'setup';
my $cluster = PatroniCluster->new('mixed', commands => { timeout => 180 }, config => \&use_own_server);
my ($leader, $new, $old) = $cluster->nodes;

install($_, 'new') for $leader, $new;
$cluster->start($leader, $new);
start_with($old, 'old');
$cluster->settle;

for my $pair ([ $new, $old ], [ $old, $new ])
{
	my ($from, $to) = @$pair;
	my $postmaster = $to->postmaster_pid;
	my $mark = "$to->{data_directory}/global/old";

	PatroniCluster::spew($mark, '');
	$from->sql("SELECT patroni.reload('$to->{name}')") if $from == $new;
	$from->sql("SELECT patroni.restart('$to->{name}'); SELECT patroni.reinitialize('$to->{name}')");
	isnt($to->postmaster_pid, $postmaster, "the $from->{release} release restarts the $to->{release} one");
	$cluster->soon('and reinitializes it', sub { !-e $mark });
	$cluster->settle;
}

$cluster->ctl(qw(edit-config --force --pg max_connections=150));
$leader->wait_for_sql('SELECT count(*) = 3 FROM patroni.member WHERE pending_restart');
like($cluster->ctl(qw(restart --pending --force), $cluster->{scope}), qr/^0 (?:.*Success: restart){3}/s, 'standbys that restart automatically after the primary are no failure');
is($_->sql('SHOW max_connections'), 150, "$_->{name} has the new limit") for $cluster->nodes;

$old->freeze('supervisor');
$leader->sql('SELECT patroni.rolling_restart(pending => true)');
like($cluster->ctl(qw(restart --rolling --force), $cluster->{scope}), qr/^1 .*A rolling restart is in progress/s, 'a different rolling restart is not followed');
$leader->sql('SELECT patroni.cancel_rolling_restart()');
$old->thaw;

$leader->sql('SELECT patroni.pause()');
$leader->stop_server;
$cluster->wait_for('the leader key is gone', sub { !$cluster->leader });
$leader->{config}{tags}{color} = 'blue';
$leader->write_config;
$new->sql("SELECT patroni.reload('$leader->{name}')");
is($leader->rest('/patroni')->{json}{tags}{color}, 'blue', 'a member whose server is down reloads its file');

my $warning = qr/not ready: stopped waiting for the cluster to have a leader/;

like(join(' ', $new->try_sql("SELECT patroni.restart('$old->{name}')")), qr/^0 restart of .*WARNING: .*$warning/s, 'without a primary, SQL succeeds with a warning');
like($cluster->ctl(qw(restart --force), $cluster->{scope}, $new->{name}), qr/^0 .*Success: restart.*$warning/s, 'patroni_ctl does too');
my $response = $new->rest('/restart', method => 'POST', body => {}, timeout => 120);

is("$response->{status} $response->{content}", '200 restarted successfully', 'REST keeps the response of Patroni');
like($response->{headers}{'x-patroni-warning'}, $warning, 'and has the warning in a header');

done_testing();
