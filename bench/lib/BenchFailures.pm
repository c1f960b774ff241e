# Scenarios: the leader changes, because somebody wants it or because something
# has died or is cut off.

package BenchFailures;

use strict;
use warnings;

use BenchScenario;
use PatroniCluster;

our @scenarios = (
	switchover => {
		title => 'switchover',
		run => \&switchover,
	},
	postmaster => {
		title => 'postmaster killed',
		run => sub { return postmaster($_[0], paths => 1); },
	},
	dead => {
		title => 'host lost',
		if => sub { $_[0]{is_namespaced} ? undef : 'needs root and network namespaces' },
		run => \&dead,
	},
	'postmaster-alone' => {
		title => 'postmaster killed while only one client writes',
		run => sub { return postmaster($_[0], alone => 1); },
	},
	node => {
		title => 'all processes killed',
		run => sub { return episode($_[0], paths => 1, replaces => 1, do => sub { $_[0]->kill9 }); },
	},
	cut => {
		title => 'primary partitioned',
		if => sub { $_[0]{is_namespaced} ? undef : 'needs root and network namespaces' },
		run => \&cut,
	},
);

# To a named standby, as an operator asks for it.
sub switchover
{
	my ($cluster) = @_;
	my ($pid, $status, $candidate);
	my $result = episode($cluster, paths => 1, do => sub {
		my ($old) = @_;

		$candidate = $cluster->candidate($old);
		$pid = $cluster->switchover($old, $candidate) or $status = 0;
	}, until => sub {
		my ($client, $begin_us) = @_;

		$status = $? if !defined $status && waitpid($pid, POSIX::WNOHANG()) == $pid;
		die 'it was not carried out: ' . PatroniCluster::slurp($cluster->{switchover_log}) . "\n"
		  if defined $status && $status != 0;
		return defined $status && $client->errors_since($begin_us)
		  && $client->steady($begin_us) >= $BenchScenario::steady_acks;
	});

	die "the leader is $result->{new}{name} instead of $candidate->{name}\n" if $result->{new} != $candidate;
	return { %$result, $cluster->phases($result->{new}, 'switchover') };
}

# Some products restart the server in place.  At the large size all fail over, and the same event
# shows how long the former primary takes to stream again.
sub postmaster
{
	my ($cluster, %option) = @_;
	my $is_large = $cluster->{bench}{is_large};
	my $old = $cluster->wait_for_leader;
	my $received_mb;
	my $result = episode($cluster, %option, replaces => $is_large, do => sub {
		$received_mb = $cluster->received_mb($old) if $is_large && $cluster->{is_namespaced};
		if ($is_large)
		{
			# commits that wait for a standby now stay on this member, so that it diverges
			$old->freeze_senders;
			pause_until(now_us() + 20_000);
		}
		$old->kill9_part('postmaster');
		kill 'KILL', splice @{ $old->{frozen} // [] };
		$cluster->after_crash;
	});

	$result->{restarted} = $result->{new} == $old ? 1 : 0;
	return $result unless $is_large && $cluster->has_store;
	my $kind = $result->{rewound_old} ? 'rewound' : 'rejoined';

	$result->{"${kind}_ms"} = ($result->{healed_us} - $result->{begin_us}) / 1000;
	$result->{"${kind}_mb"} = $cluster->received_mb($old) - $received_mb if defined $received_mb;
	return $result;
}

# A dead host sends no reset, so only the client's own timeouts move it to another
# member.  They must be shorter than the outage that is to be measured.
sub dead
{
	my ($cluster) = @_;

	return episode($cluster, paths => 1, replaces => 1, client => { patience_ms => 300, connect_ms => 100 },
		do => sub { $cluster->kill_host($_[0]) });
}

# One client has all the members and is not cut off, another one sits beside the
# old primary.
sub cut
{
	my ($cluster) = @_;

	return episode($cluster, pinned => 'inside', replaces => 1, do => sub { $cluster->cut_off($_[0]) });
}

1;
