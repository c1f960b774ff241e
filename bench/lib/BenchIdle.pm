# BenchIdle: the CPU time of idle clusters from "setup", of several builds at the same time.

package BenchIdle;

use strict;
use warnings;

use BenchCost;
use List::Util qw(sum0);
use PatroniCluster;
use SetupCluster qw(setup_cluster etcd_pids);

use constant PARTS => qw(etcd patroni_store supervisor worker server);

# With the build that %ENV selects.  Only the authentication on the Unix socket differs from what setup writes.
sub start_cluster
{
	my ($name, $n_databases) = @_;
	my $cluster = setup_cluster($name, edit => sub { s/local all all peer/local all all trust/ });

	$_->start for $cluster->nodes;
	$cluster->wait_for('the cluster is healthy', sub { ($cluster->nodes)[0]->ctl('list') =~ /Health: healthy \(3 of 3/ }, every_ms => 1000);
	my ($primary) = grep { $_->sql('SELECT pg_is_in_recovery()') eq 'f' } $cluster->nodes;

	$primary->sql("CREATE DATABASE db$_ STRATEGY file_copy") for 1 .. $n_databases;
	# Autovacuum visits a database only after its first session, which one that is in use has had.
	$primary->sql('SELECT', database => "db$_") for 1 .. $n_databases;
	return $cluster;
}

# { PART => [PID...] }, of all nodes.
sub processes
{
	my ($cluster) = @_;
	my %parts;

	for my $node ($cluster->nodes)
	{
		my %part = map { $_ => PatroniCluster::slurp("/proc/$_/comm") eq "patroni_store\n" ? 'patroni_store' : 'supervisor' } $node->pids('all');

		$part{$_} = 'server' for $node->pids('server');
		$part{$_} = 'worker' for $node->pids('worker');
		$part{$_} = 'etcd' for etcd_pids($node->{supervisor_pid});
		push @{ $parts{ $part{$_} } }, $_ for sort keys %part;
	}
	die "a node has no $_\n" for grep { @{ $parts{$_} // [] } < $cluster->nodes } PARTS;
	return \%parts;
}

# Returns a function that ends the run, and returns the percent of a core for each part of an average node.
sub watch
{
	my ($cluster) = @_;
	my $pids = processes($cluster);
	my %before_us = map { $_ => BenchCost::spent_us(@{ $pids->{$_} }) } PARTS;
	my $begin_us = PatroniCluster::now_us();

	return sub {
		my $node_us = (PatroniCluster::now_us() - $begin_us) * $cluster->nodes;
		my %percent = map { $_ => 100 * (BenchCost::spent_us(@{ $pids->{$_} }) - $before_us{$_}) / $node_us } PARTS;

		die "a process has exited\n" if grep { !PatroniCluster::is_alive($_) } map { @{ $pids->{$_} } } qw(etcd worker);
		return { %percent, node => sum0(values %percent) };
	};
}

# The CPU time of "patroni_ctl check", which is that of every twelfth regular check.
sub check_seconds
{
	my ($cluster) = @_;
	my @pids = ($$, @{ processes($cluster)->{server} });
	my $before_us = BenchCost::spent_us(@pids);
	my $report = ($cluster->nodes)[0]->ctl('check');

	die "the check is incomplete: $report\n" if $report !~ /^Members: 3/m || $report =~ /cannot log in|could not compare/;
	return (BenchCost::spent_us(@pids) - $before_us) / 1e6;
}

# Returns { NAME => { PART => [PERCENT...] } } for clusters by name.
sub measure
{
	my ($clusters, $n_runs, $seconds) = @_;
	my %results;

	for (1 .. $n_runs)
	{
		my %watches = map { $_ => watch($clusters->{$_}) } keys %$clusters;

		sleep $seconds;
		for my $name (keys %watches)
		{
			my $percent = $watches{$name}->();

			push @{ $results{$name}{$_} }, $percent->{$_} for keys %$percent;
		}
	}
	for my $cluster (values %$clusters)
	{
		die "a cluster is no longer healthy\n" if ($cluster->nodes)[0]->ctl('list') !~ /Health: healthy \(3 of 3/;
	}
	return \%results;
}

1;
