# When the primary's heartbeats stop, a standby's supervisor leaves the DCS server on that host, as its worker does.
# Otherwise it would notify the proxies of a promotion only after a timeout.

use strict;
use warnings;

use List::Util qw(uniq);
use PatroniCluster;
use Test::More;

# Hosts are compared as written, so the second name counts as another host.
my $cluster = PatroniCluster->new('lost_host', dcs => { LONG_LEASE, heartbeat_timeout => '5s' }, config => sub {
	my ($node, $config) = @_;

	$config->{etcd3} = { hosts => [ map { "$_:$node->{cluster}{etcd_port}" } $node->{host}, 'localhost' ] };
});

sub processes_that_left { my ($node) = @_; return join ' ', $node->log_text =~ /\[(\d+)\].*the primary on the same host sends no heartbeats/g; }

$cluster->start;
my $primary = $cluster->settle;
my @standbys = $cluster->standbys;

$primary->wait_for_log(qr/heartbeat_timeout is in effect/);
$cluster->wait_for('all members get heartbeats', sub { 2 == grep { $cluster->key('voters') =~ /"$_->{name}"/ } @standbys });
is(processes_that_left($_), '', "$_->{name} keeps its DCS server while the primary runs") for @standbys;
$primary->freeze('all');
$cluster->wait_for_leader(not => $primary);
for my $node (@standbys)
{
	my @pids = split ' ', processes_that_left($node);

	is(scalar(grep { $_ == $node->{supervisor_pid} } @pids), 1, "the supervisor of $node->{name} leaves it once");
	is_deeply(\@pids, [ uniq @pids ], 'no process leaves it twice');
}

# The DCS server still responds here, so a worker that reads the end of the lock before its own timeout stays with it.
my ($worker) = map { $_->log_text =~ /\[(\d+)\].*ending the leader lock of/ } @standbys or die "no worker has ended the leader lock\n";

like(join(' ', map { processes_that_left($_) } @standbys), qr/\b$worker\b/, 'the worker that ends the leader lock has left it');
$primary->kill9;

done_testing();
