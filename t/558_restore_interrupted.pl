# patroni_ctl is killed and hosts fail in each phase of a restore, and the same command completes it.
# The restoring host fails; with PATRONI_TEST_LONG=1 the old primary does, then all hosts with the DCS.

use strict;
use warnings;

use PatroniCluster;
use Restores qw(backed_up_cluster kept_on time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my @phases = qw(check prepare pause stop recover commit start clone);
my %rank = map { $phases[$_] => $_ } 0 .. $#phases;
my $cluster = backed_up_cluster('interrupted', members => $ENV{PATRONI_TEST_LONG} ? 3 : 2);
my $round = 0;

sub reboot
{
	my (@nodes) = @_;

	$_->kill9 for @nodes;
	if (@nodes > 1)
	{
		$cluster->stop_etcd;
		$cluster->start_etcd;
	}
	$_->remove_traces for @nodes;
	$_->start for @nodes;
	return;
}

for my $who ($ENV{PATRONI_TEST_LONG} ? qw(primary all) : 'restoring')
{
	my $primary = $cluster->wait_for_leader;
	my ($restoring) = $cluster->standbys;
	my %victims = (restoring => [$restoring], primary => [$primary], all => [ $cluster->nodes ]);
	my $last_id = ($cluster->key_json('rolling') // {})->{id} // '';
	my $table = 'dropped' . ++$round;

	$primary->sql("CREATE TABLE $table AS SELECT 42");
	my @restore = (qw(restore --force --time), time_on($primary));
	$primary->sql("DROP TABLE $table");
	my %old = map { $_->{name} => (stat "$_->{data_directory}/global/pg_control")[1] } $cluster->nodes;

	for my $phase (@phases)
	{
		$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $restoring->{yaml}, @restore ]);
		my $record = $cluster->wait_for("phase $phase has begun", sub {
			my $seen = $cluster->key_json('rolling') // return;

			die "the restore has failed: $seen->{message}\n" if $seen->{state} eq 'failed';
			return $seen->{id} ne $last_id && ($rank{ $seen->{phase} } // -1) >= $rank{$phase} && $seen;
		}, every_ms => $ENV{PATRONI_TEST_LONG} ? 20 : 50);

		$_->freeze('all') for @{ $victims{$who} };
		$cluster->stop_beside('restore', 'KILL');
		note("$who fails in phase " . $cluster->key_json('rolling')->{phase});
		reboot(@{ $victims{$who} });
		last if $record->{phase} eq 'clone';
	}
	$cluster->wait_for('the restore ends without the command', sub { $cluster->key_json('rolling')->{state} ne 'running' });
	$cluster->wait_until_failover_ready;
	$cluster->wait_for_leader->sql("INSERT INTO $table VALUES (43)");
	like($restoring->ctl(@restore), qr/^0 The last restore ended.*Success: the cluster is restored$/ms, "$who: the same command reports the success");
	$cluster->wait_until_replayed;
	for my $node ($cluster->nodes)
	{
		is($node->sql("TABLE $table"), "42\n43", "$node->{name} has the table, and the write after the restore");
		is((stat((kept_on($node))[-1] . '/global/pg_control'))[1], $old{ $node->{name} }, '... and has kept its old data');
	}
}
done_testing();
