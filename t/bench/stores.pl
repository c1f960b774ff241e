# make bench-stores: two members of ours, then two of Patroni, on each store, with Patroni's default times.  RUNS of each
# event; STORES names some of them.

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;
use Time::HiRes qw(sleep time);

my %stores = (etcd3 => [], etcd2 => [ store => 'Etcd2' ], consul => [ store => 'Consul' ], zookeeper => [ store => 'ZooKeeper' ],
	kubernetes => [ store => 'Kubernetes' ]);
my $runs = $ENV{RUNS} || 3;

sub median { return (sort { $a <=> $b } @_)[ $#_ / 2 ]; }

# Of the leader, in a minute.
sub renewals
{
	my ($leader, $program) = @_;
	my ($offset, $end_s, $left_ms, $n) = ($leader->log_size, time + 60, 1e9, 0);

	for (; time < $end_s; sleep 1)
	{
		next if $program eq 'patroni';
		my $before_ms = $left_ms;
		$n++ if ($left_ms = $leader->sql('SELECT remaining_ms FROM patroni.lease')) > $before_ms;
	}
	return $n + (() = $leader->log_text($offset) =~ /the leader with the lock/g);
}

for my $name ($ENV{STORES} ? split ' ', $ENV{STORES} : sort keys %stores)
{
	for my $program (qw(patroni_supervisor patroni))
	{
		my $cluster = store_cluster("$name-" . $program =~ tr/_/-/r, members => 0, dcs => { ttl => 30, loop_wait => 10, retry_timeout => 10 }, @{ $stores{$name} });
		my $store = $cluster->{store};
		my @start = (program => $program, environment => $store ? $store->environment : {});
		my (@switchovers, @failovers);

		$cluster->add_node($_) for qw(node2 node3);
		# as they are shipped
		@$store{qw(shortest_ttl tick_ms)} = ('10s', 2000) if $store;
		$store ? $store->start : $cluster->start_etcd;
		for my $node ($cluster->nodes)
		{
			$node->start(@start);
			$cluster->wait_for_leader(every_ms => 500);
		}
		$cluster->create_writes_table;
		my $writer = $cluster->writer(interval_ms => 10);
		my $n_renewals = renewals($cluster->leader, $program);

		for my $gaps ((\@switchovers) x $runs, (\@failovers) x $runs)
		{
			$cluster->wait_until_streaming(every_ms => 500);
			sleep 10 + rand 10;
			my ($old, $begin_us) = ($cluster->leader, PatroniCluster::now_us());

			$gaps == \@failovers ? $old->kill9 : $cluster->patroni_ctl('switchover', '--force');
			$cluster->wait_for_leader(not => $old, every_ms => 1000);
			$writer->wait_for_more;
			push @$gaps, $writer->longest_gap($begin_us);
			$old->start(@start) unless $old->is_started;
		}
		measured(sprintf '%-10s %-18s switchover %5.0f ms, dead host %4.1f s, %2d renewals a minute', $name, $program,
			median(@switchovers), median(@failovers) / 1000, $n_renewals);
		pass("$program on $name");
		$cluster->clean_up;
	}
}

done_testing();
