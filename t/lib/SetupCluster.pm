# SetupCluster: a PatroniCluster of three hosts in network namespaces, configured by "patroni_ctl setup".
# Only the directories differ from what setup writes.  Each supervisor runs its patroni_store.

package SetupCluster;

use strict;
use warnings;

use Carp qw(croak);
use Exporter qw(import);
our @EXPORT_OK = qw(setup_cluster ctl_on etcd_pids etcd_leader);

use PatroniCluster;

# Exit status, output and errors of patroni_ctl in one text.
sub ctl_on
{
	my ($node, @words) = @_;

	return join ' ', PatroniCluster::run_command([ $node->{cluster}->in_namespace($node->{name}), 'patroni_ctl', '-c', $node->{yaml}, @words ], timeout => 180);
}

sub set_up
{
	my ($node, @options) = @_;
	local @ENV{qw(PATRONI_POSTGRESQL_BIN_DIR PATRONI_POSTGRESQL_DATA_DIR)} = ($ENV{PG_BINDIR}, $node->{data_directory});
	my $said = ctl_on($node, qw(setup --force), @options);

	croak "setup has failed on $node->{name}: $said" if $said !~ /^0 /;
	return;
}

# The nodes are not started.  With the option disk_mb, each has a disk of that size, which is mounted at its {directory}.
sub setup_cluster
{
	my ($name, %option) = @_;
	my $cluster = PatroniCluster->new($name, namespaces => 1);
	my ($first) = my @nodes = $cluster->nodes;

	$cluster->{is_from_setup} = 1;
	for my $node (@nodes)
	{
		@{$node}{qw(yaml port sockets)} = ("$node->{directory}/main.yml", 5432, $node->{directory});
		croak 'could not mount a disk' if $option{disk_mb} && !$cluster->mount_disk($node->{directory}, $option{disk_mb});
	}
	set_up($first, qw(--secure --scope demo --clients), "$cluster->{subnet}.0.0/16", '--members', join ',', map { $_->{host} } @nodes);

	my $yaml = PatroniCluster::slurp($first->{yaml});

	$yaml =~ s/bin_dir: .*/bin_dir: $ENV{PG_BINDIR}/;
	$yaml =~ s/data_dir: .*/data_dir: $first->{data_directory}/;
	$yaml =~ s/pgpass: .*/pgpass: $first->{directory}\/pgpass/;
	$yaml =~ s/^(raft:.*)/$1\n  data_dir: $first->{directory}\/store/m;
	$yaml =~ s/(unix_socket_directories:) .*/$1 $first->{directory}\n    dynamic_shared_memory_type: mmap/;
	for my $node (@nodes)
	{
		system('cp', glob("$first->{directory}/main.ca.*"), $node->{directory}) == 0 or croak 'could not copy the CA' if $node != $first;
		PatroniCluster::spew($node->{yaml}, $yaml =~ s/\Q$first->{directory}\E/$node->{directory}/gr);
		set_up($node);
	}
	return $cluster;
}

# The etcd processes among these processes and their descendants.
sub etcd_pids
{
	my (@roots) = @_;

	return grep { PatroniCluster::slurp("/proc/$_/comm") eq "etcd\n" } PatroniCluster::process_tree(@roots);
}

# The node of etcd's leader, once all three vote.
sub etcd_leader
{
	my ($cluster) = @_;

	return $cluster->wait_for('all members of etcd vote', sub {
		my ($host) = ctl_on(($cluster->nodes)[0], 'store') =~ /^0 .*\| ([\d.]+):\d+ +\| leader/s or return;

		return (grep { $_->{host} eq $host } $cluster->nodes)[0];
	}, every_ms => 300);
}

1;
