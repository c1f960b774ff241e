# Standbys that are delayed, paused or tagged norepair keep their data when the WAL that they need is gone, until a command.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('withheld', members => 4, dcs => { LONG_LEASE },
	parameters => { wal_keep_size => '16MB', max_slot_wal_keep_size => '16MB' },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } },
	node => { map { ("node$_" => { tags => { nofailover => JSON::PP::true } }) } 2 .. 4 });
my ($leader, @standbys) = $cluster->nodes;
my ($delayed, $paused, $tagged) = @standbys;
my %cause = (node2 => 'it is a delayed standby', node3 => 'its replay was paused', node4 => 'it is tagged norepair');

$tagged->{config}{tags}{norepair} = JSON::PP::true;
$tagged->write_config;
$cluster->start_etcd;
$leader->start;
$cluster->wait_for_leader->sql('CREATE TABLE orders AS SELECT generate_series(1, 1000)');
$_->start for @standbys;
$cluster->wait_until_streaming;

# the delay is configured while the member is down; the pause ends with the server
$paused->sql('SELECT pg_wal_replay_pause()');
$cluster->wait_for('the pause is recorded', sub { -e "$paused->{data_directory}.patroni-preserved" });
$_->stop for @standbys;
$delayed->{config}{postgresql}{recovery_conf} = { recovery_min_apply_delay => '1ms' };
$delayed->write_config;
$leader->sql('SELECT pg_switch_wal(); DROP TABLE orders');
$leader->sql("CREATE TABLE filler$_ (); SELECT pg_switch_wal(); CHECKPOINT") for 1 .. 4;
$_->start for @standbys;

for my $node (@standbys)
{
	my $name = $node->{name};
	my $waits = "needs a new clone, but $cause{$name}; run patroni_ctl reinit";

	$node->soon_logs("$name logs that $cause{$name}",
		qr/not repairing this member without a command: $cause{$name} .*\n.*DETAIL: .*no longer available.*\n.*HINT: .*patroni_ctl reinit \S+ $name/);
	$leader->wait_for_sql("SELECT count(*) = 1 FROM patroni.explain() WHERE member = '$name' AND reason = '$waits'");
	like(($cluster->patroni_ctl('list'))[2], qr/member "$name" waits for a command: \Q$waits\E/, 'and so does the verdict');
	is($node->sql('SELECT count(*) FROM orders'), 1000, 'the dropped table can be read there');
}

delete $tagged->{config}{tags}{norepair};
$tagged->reconfigure;
like(join("\n", $cluster->patroni_ctl('reinit', $cluster->{scope}, $paused->{name}, '--force', '--wait')),
	qr/Reinitialize is completed on: node3/, 'reinit succeeds');
$cluster->wait_until_streaming(nodes => [ $paused, $tagged ]);
is($paused->sql("SELECT to_regclass('orders') IS NULL"), 't', 'the command ends the wait');
is($tagged->sql("SELECT to_regclass('orders') IS NULL"), 't', 'and so does the removal of the tag');
is($delayed->sql('SELECT count(*) FROM orders'), 1000, 'the delayed standby still has the table');

# A failover: one delayed standby has received WAL beyond the fork, the other has not.
my ($ahead, $behind) = ($delayed, $paused);
for my $node ($ahead, $behind)
{
	$node->{config}{postgresql}{recovery_conf} = { recovery_min_apply_delay => '1h' };
	$node->reconfigure;
	$node->wait_for_sql("SELECT current_setting('recovery_min_apply_delay') = '1h'");
}
delete $tagged->{config}{tags}{nofailover};
$tagged->reconfigure;
$cluster->patroni_ctl('reinit', $cluster->{scope}, $ahead->{name}, '--force', '--wait');
$cluster->wait_until_streaming;
$cluster->wait_until_failover_ready;

sub write_until_received
{
	my ($table, @nodes) = @_;

	$leader->sql("SET synchronous_commit = local; CREATE TABLE $table ()");
	my $lsn = $leader->sql('SELECT pg_current_wal_flush_lsn()');
	$_->wait_for_sql("SELECT pg_last_wal_receive_lsn() >= '$lsn'") for @nodes;
}

sub freeze_sender_of
{
	kill 'STOP', $leader->sql("SELECT pid FROM pg_stat_replication WHERE application_name = '$_[0]{name}'");
}

write_until_received('common', @standbys);
freeze_sender_of($behind);
write_until_received('promoted', $tagged);
freeze_sender_of($tagged);
write_until_received('lost', $ahead);
$leader->kill9;
$cluster->put_key('failover', '{"member":"node4","discard_wal":true}');
$cluster->delete_key('leader');
$cluster->wait_for_leader(is => $tagged);

my $advice = 'member "node2" waits for a command: diverged, but it is a delayed standby; run patroni_ctl reinit';
my $is_advised = sub { index(($cluster->patroni_ctl('list'))[2], $advice) >= 0 };
ok($cluster->wait_for('the verdict names the divergence', $is_advised, every_ms => 200, or_undef => 1),
	'a delay does not hide the need for reinit');

# After a restart, PostgreSQL does not report what it had received.
my %offset = map { ($_->{name} => $_->log_size) } $ahead, $behind;
$_->stop for $ahead, $behind;
$_->start for $ahead, $behind;
my $compared = qr/not repairing this member|the leader has all of this member's WAL/;
$_->wait_for_log($compared, $offset{ $_->{name} }) for $ahead, $behind;
unlike($ahead->log_text($offset{node2}), qr/the leader has all/, 'the divergence is found again after a restart');
ok($cluster->wait_for('the verdict names the divergence', $is_advised, every_ms => 200, or_undef => 1),
	'and reported');
unlike($behind->log_text($offset{node3}), qr/not repairing/, 'unreplayed WAL before the fork is no divergence');

done_testing();
