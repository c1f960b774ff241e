# patroni_ctl restarts, reinitializes and flushes members of ours.

use strict;
use warnings;

use HTTP::Tiny;
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('ctl', members => 2, dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;

	$config->{restapi}{authentication} = { username => 'operator', password => 'secret' };
});
$cluster->start;
my ($first, $second) = $cluster->nodes;
my $scope = $cluster->{scope};
my ($status, $out, $err);

# a wrong role is refused by who knows the call
my $answer = $first->rest('/restart', method => 'POST', auth => 'operator:secret', body => { role => 'nobody' });

die "unexpected response to POST /restart: $answer->{status}" if $answer->{status} != 400;

my $before = $second->started_at;
$cluster->ctl_prints('one member', qr/^Success: restart on member node2$/m, 'restart', $scope, 'node2', '--force');
isnt($second->started_at, $before, 'which has been restarted');
$cluster->ctl_is_refused('not if it is new enough', qr/Failed: restart for member node1, status code=503, \(restart conditions are not satisfied\b.*\)$/m,
	{ input => "\ny\n9.6.1\n" }, 'restart', $scope, '-r', 'leader');
$cluster->ctl_prints('scheduled', qr/^Success: restart scheduled on member node2$/m, 'restart', $scope, 'node2', '--force',
	'--scheduled', '2030-01-02T03:04:05+01:00', '--pg-version', '15.99');
$cluster->wait_for('the schedule is published', sub { ($cluster->key_json('members/node2') // {})->{scheduled_restart} });
$cluster->ctl_prints('shows it', qr/\| 2030-01-02T0[23]:04:05\S* if version < 15\.99 \|/, 'list');
$cluster->ctl_is_refused('one at a time', qr/Failed: another restart is already scheduled on member node2$/m,
	{ input => "2032-01-01T00:00Z\ny\n\n" }, 'restart', $scope, 'node2');
$cluster->ctl_prints('the other schedule wins with --force', qr/^Success: restart scheduled on member node2$/m, 'restart', $scope, 'node2',
	'--scheduled', '2031-01-02T03:04:05+01:00', '--force');
$cluster->ctl_prints('by name', qr/^Success: flush scheduled restart for member node2$/m, 'flush', $scope, 'node2', 'restart', '--force');
$cluster->wait_for('it is forgotten', sub { !($cluster->key_json('members/node2') // {})->{scheduled_restart} });
$cluster->ctl_prints('nothing', qr/^No scheduled restart for member node1$/m, 'flush', $scope, 'node1', 'restart', '--force');

# not max_connections: the primary restarts first, and its higher value would make the standby restart by itself
$cluster->ctl_prints('a setting that waits', qr/Configuration changed/, 'edit-config', '-p', 'max_files_per_process=900', '--force');
$cluster->wait_for('a restart is pending', sub {
	2 == grep { ($cluster->key_json("members/$_->{name}") // {})->{pending_restart} } $cluster->nodes;
});
$before = $first->started_at;
($status, $out, $err) = $cluster->ctl_prints('those that wait', qr/^Success: restart on member node1$/m, 'restart', $scope, '--pending', '--force');
like($out, qr/^Success: restart on member node2$/m, 'both do');
$cluster->wait_for_leader(is => $first);
isnt($first->started_at, $before, 'the leader has been restarted, and leads');
is($first->sql('SHOW max_files_per_process'), 900, 'with the new setting');

$cluster->wait_until_streaming;
PatroniCluster::spew("$second->{data_directory}/global/left_behind", '');
$cluster->ctl_prints('waits', qr/^Success: reinitialize for member node2\nWaiting for reinitialize to complete on: node2\nReinitialize is completed on: node2$/m,
	'reinit', $scope, 'node2', '--force', '--wait');
$cluster->wait_until_streaming;
ok(!-e "$second->{data_directory}/global/left_behind", 'the data directory is a new one');
$cluster->ctl_prints('what the other member answers', qr/^Reload request received for member node2 and will be processed within 1 seconds$/m,
	'reload', $scope, 'node2', '--force');

done_testing();
