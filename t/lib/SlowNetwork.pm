# SlowNetwork.pm: delay and lose the packets between the members of a
# PatroniCluster with network namespaces, and between them and etcd.
#
# Every host's link to the hub goes through a VDE cable that delays what it
# carries (wirefilter); the hub drops a share of what it forwards (nftables).
# Both work where the kernel has no netem.  We, who have a link to the hub too,
# see the delay of one cable and lose nothing.
package SlowNetwork;

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# Are the programs there?
sub is_possible
{
	return !grep { system("command -v $_ >/dev/null") != 0 } qw(vde_switch wirefilter nft);
}

sub read_address
{
	my ($namespace, $interface) = @_;
	my $address = qx(ip netns exec $namespace cat /sys/class/net/$interface/address);

	chomp $address;
	return $address;
}

# Put a cable between the hub and one host, whose number its address has.  $delay is "MS+JITTER".
sub stretch_link
{
	my ($cluster, $name, $n, $delay) = @_;
	my $net = $cluster->{subnet};
	my $hub = "$net-hub";
	my $socket = "$cluster->{base}/cable$n";
	# clean_up() ends whoever works in a directory of the cluster; both programs end with their input
	my $run = sub {
		my ($command) = @_;

		PatroniCluster::spawn([ 'ip', 'netns', 'exec', $hub, 'sh', '-c',
				"cd '$cluster->{sockets}/cable' && sleep infinity | $command" ],
			"$cluster->{log_directory}/cable$n.log");
	};

	PatroniCluster::make_directory("$cluster->{sockets}/cable");
	PatroniCluster::ip("-n $hub tuntap add dev near$n mode tap");
	PatroniCluster::ip("-n $hub tuntap add dev far$n mode tap");
	PatroniCluster::ip("-n $hub link set far$n up");
	$run->("vde_switch --hub --tap near$n --sock '$socket'");
	$cluster->wait_for("the cable to $name takes plugs", sub { -e "$socket/ctl" });
	$run->("wirefilter --delay $delay --vde-plug '$socket:tap://far$n'");
	$cluster->wait_for("the cable to $name is plugged in",
		sub { system("ip -n $hub link show far$n | grep -q LOWER_UP") == 0 });

	PatroniCluster::ip("-n $hub link add bridge$n type bridge");
	PatroniCluster::ip("-n $hub link set near$n master bridge$n up");
	PatroniCluster::ip("-n $hub link set bridge$n up");
	PatroniCluster::ip("-n $hub addr del $net.$n.1/24 dev v$n");
	PatroniCluster::ip("-n $hub link set v$n master bridge$n");
	PatroniCluster::ip("-n $hub addr add $net.$n.1/24 dev far$n");
	PatroniCluster::ip("-n $hub neigh replace $net.$n.2 lladdr " . read_address("$net-$name", 'eth0') . " dev far$n nud permanent");
	PatroniCluster::ip("-n $net-$name neigh replace $net.$n.1 lladdr " . read_address($hub, "far$n") . ' dev eth0 nud permanent');
}

# From now on each packet between two hosts is late by latency_ms +- jitter_ms, and lost_percent of them are lost.
sub slow_down
{
	my ($cluster, %option) = @_;
	my %number = map { $_ => $cluster->{etcd_hosts}{$_} =~ /\.(\d+)\.2$/ } $cluster->etcd_names;

	$number{ $_->{name} } = $_->{number} for $cluster->nodes;
	# a packet passes two cables
	stretch_link($cluster, $_, $number{$_}, $option{latency_ms} / 2 . '+' . $option{jitter_ms} / 2) for sort keys %number;
	system('ip', 'netns', 'exec', "$cluster->{subnet}-hub", 'nft',
		'add table ip slow; add chain ip slow forwarded { type filter hook forward priority 0; }; '
		  . 'add rule ip slow forwarded iifname "far*" oifname "far*" '
		  . "numgen random mod 100 < $option{lost_percent} counter drop") == 0 or die 'could not make the hub lose packets';
}

# How many packets were lost so far.
sub lost_packets
{
	my ($cluster) = @_;
	my ($count) = qx(ip netns exec $cluster->{subnet}-hub nft list table ip slow) =~ /counter packets (\d+)/;

	return $count;
}

# The time in ms that a TCP connection between two hosts takes to be there: a round trip, when nothing is lost.
sub round_trip_ms
{
	my ($cluster, $from, $to) = @_;
	my $program = 'use IO::Socket::INET; use Time::HiRes "time"; my @ms; for (1 .. 5) { my $t = time; '
	  . 'IO::Socket::INET->new(PeerAddr => $ARGV[0]) or next; push @ms, 1000 * (time - $t); } '
	  . 'printf "%d", (sort { $a <=> $b } @ms)[0];';

	open(my $answer, '-|', $cluster->in_namespace($from->{name}), 'perl', '-e', $program,
		"$to->{host}:$to->{port}") or die "could not run perl: $!";
	return scalar <$answer>;
}

# The timeouts of the tests below.  TTL=5 sets another ttl.
sub timeouts
{
	my $ttl = $ENV{TTL} // 10;

	return (ttl => $ttl, loop_wait => 2, retry_timeout => $ttl < 10 ? 2 : 3);
}

# etcd's election timeout for the network below: ten round trips, as its tuning guide requires
# (https://etcd.io/docs/v3.4/tuning/).  With the default of 1 s, etcd itself can be without a leader for ttl.
sub election_ms { return 4000; }

# Slow the network down by 200 ms +- 100 with 5 % loss, and write for 2.5 times ttl, in which a lease that is not
# renewed would go to another member.  SLOW_SECONDS=60 sets another duration.
sub test_writes
{
	my ($cluster) = @_;
	my %timeouts = timeouts();
	my $seconds = $ENV{SLOW_SECONDS} // 2.5 * $timeouts{ttl};
	my $leader = $cluster->wait_for_leader;
	my ($standby) = $cluster->standbys;
	my $timeline_sql = 'SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)';
	my $timeline = $leader->sql($timeline_sql);
	my $offset = $leader->log_size;
	my $writer = $cluster->writer(patience_ms => 0, connect_ms => 5000);

	$writer->wait_for_more;
	slow_down($cluster, latency_ms => 200, jitter_ms => 100, lost_percent => 5);
	my $begin_us = PatroniCluster::now_us();
	cmp_ok(round_trip_ms($cluster, $leader, $standby), '>=', 200, 'the network is slow');
	$writer->wait_for_acks(1, after_us => $begin_us + 1e6 * $seconds * $_ / 4) for 1 .. 4;
	my $result = $writer->stop;
	my $n_watches = () = substr(PatroniCluster::slurp($leader->{log}), $offset) =~ /watch of the etcd keys/g;
	my $n_lost = lost_packets($cluster);

	system('ip', 'netns', 'exec', "$cluster->{subnet}-hub", qw(nft delete table ip slow));
	cmp_ok($n_lost, '>', 0, 'and loses packets');
	is($leader->sql($timeline_sql), $timeline, 'no member was promoted');
	is($result->{errors}, 0, 'no commit was refused');
	is($result->{connects}, 1, 'and no connection lost');
	$cluster->wait_until_streaming;
	is($cluster->lost_writes, 0, 'no acknowledged write is lost');
	measured(
		sprintf('ttl %d, %d s: %d writes, longest gap %d ms; %d packets lost, %d watches ended on the primary',
			$timeouts{ttl}, $seconds, $result->{acks}, $result->{longest_gap_ms}, $n_lost, $n_watches));
	return;
}

1;
