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

	ok($node->wait_for_log(qr/not repairing this member without a command: $cause{$name} .*\n.*DETAIL: .*no longer available.*\n.*HINT: .*patroni_ctl reinit \S+ $name/),
		"$name logs that $cause{$name}");
	$leader->wait_for_sql("SELECT count(*) = 1 FROM patroni.explain() WHERE member = '$name' AND reason = '$waits'");
	like(($cluster->patroni_ctl('list'))[2], qr/member "$name" waits for a command: \Q$waits\E/, 'and so does the verdict');
	is($node->sql('SELECT count(*) FROM orders'), 1000, 'the dropped table can be read there');
}

delete $tagged->{config}{tags}{norepair};
$tagged->write_config;
$tagged->reload;
like(join("\n", $cluster->patroni_ctl('reinit', $cluster->{scope}, $paused->{name}, '--force', '--wait')),
	qr/Reinitialize is completed on: node3/, 'reinit succeeds');
$cluster->wait_until_streaming(nodes => [ $paused, $tagged ]);
is($paused->sql("SELECT to_regclass('orders') IS NULL"), 't', 'the command ends the wait');
is($tagged->sql("SELECT to_regclass('orders') IS NULL"), 't', 'and so does the removal of the tag');
is($delayed->sql('SELECT count(*) FROM orders'), 1000, 'the delayed standby still has the table');

done_testing();
