# run as root
# A primary that loses the DCS during a pause does not see the resume and keeps
# accepting writes.  No standby is promoted until an operator requests it.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'network namespaces need root, and a machine that lets it'
  unless PatroniCluster::can_cut_networks;

my $cluster = PatroniCluster->new('resume', members => 2, namespaces => 1, dcs => { ttl => 6, retry_timeout => 2 },
	config => sub { my ($node, $config) = @_; $config->{restapi}{allowlist} = ["$node->{cluster}{subnet}.0.0/16"]; });
$cluster->start;
my $primary = $cluster->leader;
my ($standby) = $cluster->standbys;

# Pause, cut the primary off from these hosts, and resume on the standby.
sub resume_without
{
	my (@hosts) = @_;
	my $offset = $standby->log_size;

	$primary->sql('SELECT patroni.pause()');
	$cluster->cut($primary, $_) for @hosts;
	$cluster->wait_for('the leader key expires', sub { !defined $cluster->key('leader') });
	$standby->sql('SELECT patroni.resume(wait => false)');
	$cluster->wait_for('the standby decides',
		sub { $standby->log_text($offset) =~ /Rule "(paused-leader-unconfirmed|promote)"/ });
	is($standby->sql('SELECT pg_is_in_recovery()'), 't', 'the standby is not promoted');
	is($primary->sql('SHOW transaction_read_only'), 'off', 'while the primary accepts writes');
	return;
}

$primary->sql('SELECT patroni.pause()');
$primary->stop;
$standby->sql('SELECT patroni.resume(wait => false)');
$cluster->is_soon(sub { $cluster->key_json('status')->{paused_leader} // 'none' }, 'none',
	'a primary whose supervisor was stopped during the pause confirms the resume');
is($cluster->wait_for_leader, $primary, 'and holds the leader lock again');
$primary->start;
$cluster->wait_until_published;

resume_without('etcd');
$cluster->join_again($primary, 'etcd');
$cluster->wait_for_leader(is => $primary);
$cluster->is_soon(sub { $cluster->key_json('status')->{paused_leader} // 'none' }, 'none',
	'the primary confirms the resume when it reaches the DCS again');
$cluster->settle;

resume_without('etcd', $standby);
like($standby->sql("SELECT reason FROM patroni.explain() WHERE member = '$standby->{name}'"),
	qr/"$primary->{name}" was the primary during the pause.*patroni_ctl failover --candidate $standby->{name}/,
	'explain() names the command that promotes the standby');
$primary->kill9;
my (undef, $out, $err) =
  $cluster->patroni_ctl({ config => $standby->{yaml} }, 'failover', '--candidate', $standby->{name}, '--force');
like($out, qr/Successfully failed over/, 'that command works') or diag($err);
$cluster->wait_for_leader(is => $standby);
$cluster->is_soon(sub { $cluster->key_json('status')->{paused_leader} // 'none' }, 'none',
	'the new leader removes the record');

done_testing();
