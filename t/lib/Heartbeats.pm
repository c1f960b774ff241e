# Heartbeats: what the tests of heartbeat_timeout share.

package Heartbeats;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(voters wait_until_active lose_primary);

use PatroniCluster;

sub voters { my ($cluster) = @_; return $cluster->key_json('voters') // { state => 'absent' }; }

# Wait until the key "voters" is active with so many voters and this timeout.  Returns the primary.
sub wait_until_active
{
	my ($cluster, $count, $timeout_ms) = @_;

	return $cluster->wait_for("$count voters with a timeout of $timeout_ms ms", sub {
		my $key = voters($cluster);

		return if $key->{state} ne 'active' || @{ $key->{voters} } != $count || $key->{timeout_ms} != $timeout_ms;
		return $cluster->node($key->{voters}[0]{name});
	});
}

# Wait until the lease is active and a standby could replace its primary.  Returns the primary.
# A delay longer than the timeout causes a failover, so the key must be the same before and after.
sub wait_until_replaceable
{
	my ($cluster, $count, $timeout_ms) = @_;

	return $cluster->wait_for('a standby could replace the primary', sub {
		my $number = voters($cluster)->{number} // 0;
		my $primary = wait_until_active($cluster, $count, $timeout_ms);

		$cluster->wait_until_published;
		$cluster->wait_until_synchronous;
		my $status = $cluster->key_json('status');

		return if !$status || $status->{paused_leader};
		return (voters($cluster)->{number} // -1) == $number ? $primary : undef;
	});
}

# Freeze the primary while its lease depends on heartbeats, and wait until another member leads.
# Returns the frozen member.  On a busy machine the primary may return to the DCS lease just
# before it is frozen; it is then thawed, because only ttl would replace it.
sub lose_primary
{
	my ($cluster, $count, $timeout_ms) = @_;
	my $frozen;

	$cluster->wait_for('another member replaces a frozen primary', sub {
		if (!$frozen)
		{
			$frozen = wait_until_replaceable($cluster, $count, $timeout_ms);
			$frozen->freeze('all');
		}
		my $leader = $cluster->leader or return;
		my $key = voters($cluster);

		return 1 if $leader != $frozen;
		return if $key->{state} ne 'idle' || !$key->{serial};
		$frozen->thaw;
		undef $frozen;
		return;
	}, timeout => 200);
	return $frozen;
}

1;
