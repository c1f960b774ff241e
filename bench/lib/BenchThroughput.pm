# Scenarios: pgbench on several clusters in turn.  A run is one round, and the order is reversed after
# each, so that a drift of the machine affects all clusters alike.

package BenchThroughput;

use strict;
use warnings;

use List::Util qw(pairs);

use constant { CLIENTS => 4, SECONDS => 1 };

my $n_rounds = 0;

sub scenarios
{
	return map {
		my ($title, @workload) = @{ $_->value };

		($_->key => { title => $title, is_joint => 1, run => sub { my ($clusters) = @_; round($clusters, @workload); } });
	} pairs(
		'write-sync' => [ 'writes, synchronous', 1, '-N' ],
		'write-async' => [ 'writes, asynchronous', 0, '-N' ],
		read => [ 'read-only', 1, qw(-S -M prepared) ],
		connect => [ 'new sessions', 1, qw(-S -C) ],
	);
}

# Transactions per second.  TLS and a password would cost both sides the same, and hide a difference.
sub pgbench
{
	my ($cluster, $is_synchronous, @options) = @_;
	my $primary = $cluster->{measured_primary};
	my $out = $cluster->run_at($primary->{name}, qw(pgbench -n -c), CLIENTS, '-T', SECONDS, @options,
		"host=$primary->{host} port=$primary->{port} user=postgres dbname=postgres sslmode=disable");
	my ($tps) = $out =~ /^tps = ([\d.]+)/m or die "pgbench has no result: $out\n";
	my $lsn = $primary->sql('SELECT pg_current_wal_flush_lsn()');

	die "pgbench ran another workload: $out\n" if index($out, $options[0] eq '-S' ? 'select only' : 'simple update') < 0;
	# The standbys must not work during the other cluster's turn.
	$primary->wait_for_sql("SELECT count(*) = 2 FROM pg_stat_replication WHERE replay_lsn >= '$lsn' AND sync_state = "
		  . ($is_synchronous ? q{'quorum'} : q{'async'}));
	return $tps;
}

sub round
{
	my ($clusters, $is_synchronous, @options) = @_;
	my %tps;

	for my $cluster (grep { ($_->{workload} // '') ne "$is_synchronous @options" } @$clusters)
	{
		$cluster->{measured_primary} = $cluster->wait_for_leader;
		$cluster->set_synchronous($is_synchronous);
		pgbench($cluster, $is_synchronous, @options);    # fills the caches
		$cluster->{workload} = "$is_synchronous @options";
	}
	$tps{$_} = pgbench($_, $is_synchronous, @options) for $n_rounds++ % 2 ? reverse @$clusters : @$clusters;
	return map { +{ tps => $tps{$_}, tps_ratio => $tps{$_} / $tps{ $clusters->[-1] } } } @$clusters;
}

1;
