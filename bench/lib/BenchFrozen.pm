# Scenarios: the processes that look after the primary stand still, and clients
# go on writing to it.

package BenchFrozen;

use strict;
use warnings;

use BenchScenario;

our @scenarios = (
	agent => {
		title => 'agent frozen',
		run => sub {
			my ($cluster, $option) = @_;

			return frozen($cluster, $option, sub { $cluster->freeze_pids($cluster->agent_pids($_[0])) });
		},
	},
	host => {
		title => 'primary frozen',
		run => \&frozen_host,
	},
);

# Its kernel still accepts connections, so the client has the short timeouts that it has for a lost host.
# It is thawed after another member has been promoted.  What it then acknowledges must not be lost.
sub frozen_host
{
	my ($cluster) = @_;
	my $result = episode($cluster, pinned => 1, replaces => 1, client => { patience_ms => 300, connect_ms => 100 }, do => sub {
		my ($old) = @_;

		$cluster->freeze_pids($old->pids('all'), $cluster->store_pids($old)) for 1 .. 2;
	});

	$result->{lost} += delete $result->{lost_pinned};
	return $result;
}

# One client knows all members, one only the old primary.  Whatever they were
# told in that time must be there afterwards.
sub frozen
{
	my ($cluster, $option, $freeze) = @_;
	my $is_thawed = 0;
	my $result = episode($cluster, pinned => 1, do => $freeze, bound => $option->{freeze_s} + 150, until => sub {
		my ($client, $begin_us) = @_;

		if (!$is_thawed)
		{
			pause_until($begin_us + $option->{freeze_s} * 1e6);
			$cluster->thaw_all;
			$is_thawed = now_us();
		}
		# time for an old primary to see what has become of it
		return now_us() > $is_thawed + 3e6 && $client->steady($is_thawed) >= $BenchScenario::steady_acks;
	});

	$result->{lost} += delete $result->{lost_pinned};
	return $result;
}

1;
