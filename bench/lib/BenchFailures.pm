# Scenarios: the leader changes, because somebody wants it or because something
# has died or is cut off.

package BenchFailures;

use strict;
use warnings;

use BenchScenario;
use PatroniCluster;

our @scenarios = (
	switchover => {
		title => 'planned switchover',
		is_main => 1,
		run => \&switchover,
	},
	postmaster => {
		title => 'postmaster of the primary killed (SIGKILL)',
		is_main => 1,
		run => sub {
			return episode($_[0], paths => 1, do => sub { kill 'KILL', $_[0]->pids('postmaster') });
		},
	},
	dead => {
		title => 'the primary\'s host dies, packets dropped',
		is_main => 1,
		if => sub { $_[0]{is_namespaced} ? undef : 'needs root and network namespaces' },
		run => \&dead,
	},
	'postmaster-alone' => {
		title => 'postmaster killed while only one client writes',
		run => sub {
			return episode($_[0], alone => 1, do => sub { kill 'KILL', $_[0]->pids('postmaster') });
		},
	},
	node => {
		title => 'every process of the primary\'s node killed (SIGKILL)',
		run => sub { return episode($_[0], paths => 1, do => sub { $_[0]->kill9 }); },
	},
	cut => {
		title => 'the primary\'s node cut off by the network, packets dropped',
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
		$pid = $cluster->switchover($old, $candidate);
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

# A dead host sends no reset, so only the client's own timeouts move it to another
# member.  They must be shorter than the outage that is to be measured.
sub dead
{
	my ($cluster) = @_;

	return episode($cluster, paths => 1, client => { patience_ms => 300, connect_ms => 100 },
		do => sub { $cluster->kill_host($_[0]) });
}

# One client has all the members and is not cut off, another one sits beside the
# old primary.
sub cut
{
	my ($cluster) = @_;

	return episode($cluster, pinned => 'inside', do => sub { $cluster->cut_off($_[0]) });
}

1;
