# A restore that the previous release has begun is completed after an upgrade.  A restore returns to the old data by itself if the
# cluster is resumed before it has stopped, or if the restoring member is silent, but not if that member is only slow.
# With --delta it returns too, and the overwritten member is repaired from its own files.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster kept_on time_on);
use Test::More;
use TwoReleases qw(has_old_release install programs_of start_with use_own_server);

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'the previous release is not built' unless has_old_release();

my $cluster = do {
	local $ENV{PATRONI_SUPERVISOR} = programs_of('old') . '/patroni_supervisor';

	backed_up_cluster('phases', members => 2, config => sub { use_own_server(@_); install($_[0], 'old') });
};
my ($one, $two) = $cluster->nodes;

sub begin_restore
{
	my ($release, $node, @words) = @_;
	my $last = $cluster->operation->{id} // '';

	$cluster->run_beside('restore', [ programs_of($release) . '/patroni_ctl', '-c', $node->{yaml}, qw(restore --force), @words ]);
	$cluster->wait_for('the restore has begun', sub { ($cluster->operation->{id} // '') ne $last && $cluster->operation->{message} }, every_ms => 200);
	$cluster->stop_beside('restore', 'KILL');
	return;
}

sub begin_until_recovery
{
	my (@arguments) = @_;

	unlink "$cluster->{gate}.reached";
	PatroniCluster::spew($cluster->{gate}, '');
	begin_restore(@arguments);
	$cluster->wait_for('the recovery has begun', sub { -e "$cluster->{gate}.reached" }, every_ms => 200);
	return;
}

$one->sql('CREATE TABLE commits AS SELECT 1');
my @target = ('--time', time_on($one));
$one->sql('INSERT INTO commits VALUES (2)');

begin_until_recovery('old', $two, @target);
$_->kill9 for $one, $two;
unlink $cluster->{gate};
$_->remove_traces for $one, $two;
start_with($_, 'new') for $one, $two;
like($one->ctl('restore'), qr/^0 .*Success: the cluster is restored$/ms, 'this version completes it');
is($_->sql('TABLE commits'), 1, "$_->{name} has the restored data") for $two, $one;
$cluster->settle;
$two->sql('INSERT INTO commits VALUES (3)');

# The primary's shutdown cannot end meanwhile.
my $checkpointer = $two->sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
my $offset = $two->log_size;
kill 'STOP', $checkpointer;
begin_restore('new', $one, @target);
$two->wait_for_log(qr/received fast shutdown request/, $offset);
my $config = $cluster->key_json('config');
delete $config->{pause};
$cluster->put_key('config', JSON::PP::encode_json($config));
$cluster->wait_for('the restore is undone', sub { $cluster->operation->{phase} ne 'stop' });
kill 'CONT', $checkpointer;
like($one->ctl('restore'), qr/^1 .*the cluster was resumed.*has returned to the old data/s, 'a resumed cluster is not restored');
$cluster->settle;

my $primary = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;
begin_until_recovery('new', $standby, @target, qw(--timeout 25));
$cluster->wait_for('the timeout has passed', sub { time > $cluster->operation->{began_ms}{recover} / 1000 + 30 }, every_ms => 1000);
is($cluster->operation->{phase}, 'recover', 'a slow recovery continues');
$standby->kill9;
unlink $cluster->{gate};
like($primary->ctl('restore'), qr/^1 .*$standby->{name}: it does not respond.*has not returned/s, 'without the restoring member, the restore ends');
is($primary->sql('INSERT INTO commits VALUES (4); TABLE commits'), "1\n3\n4", '... and the old data accepts writes');
$standby->remove_traces;
$standby->start;
$cluster->settle;
is($standby->sql('TABLE commits'), "1\n3\n4", 'that member returns to the old data too');
is(scalar kept_on($standby), 1, '... and has only the copy from the first restore');

# Each interruption comes when the files of the restoring member are overwritten.
my %interrupt = (
	'canceled by an operator' => sub { $primary->ctl(qw(restore --cancel)) },
	'it does not respond' => sub { $standby->kill9; $standby->remove_traces },
);
for my $reason (sort keys %interrupt)
{
	begin_until_recovery('new', $standby, @target, qw(--delta --timeout 25));
	$offset = $standby->log_size;
	$interrupt{$reason}->();
	like($primary->ctl('restore'), qr/^1 .*$reason/s, "a restore with --delta ends: $reason");
	unlink $cluster->{gate};
	is($primary->sql('TABLE commits'), "1\n3\n4", '... the primary has the old data');
	$standby->start unless $standby->{is_started};
	$cluster->settle;
	is($standby->sql('TABLE commits'), "1\n3\n4", '... and the overwritten member gets it back');
	like($standby->log_text($offset), qr/over the present files/, '... from its own files');
}
like($standby->ctl(qw(restore --force --delta), @target), qr/^0 .*Success: the cluster is restored$/ms, 'the next attempt succeeds');
is($_->sql('TABLE commits'), 1, "$_->{name} has the restored data") for $standby, $primary;
done_testing();
