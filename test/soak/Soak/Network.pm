# The network: a bridge in the test's own network namespace, which has no link to the outside.
#
# The clients are on the bridge itself.  Cuts separate hosts from each other but never from the
# clients, so a primary that fails to fence itself is noticed.
package Soak::Network;

use strict;
use warnings;

use Soak::System qw(run spawn wait_until);

my $SUBNET = '10.77.0';

sub address_of { my ($number) = @_; return "$SUBNET." . (10 + $number); }

sub ip
{
	my (@commands) = @_;

	run('ip', split ' ') for @commands;
	return;
}

sub create
{
	return ip('link set lo up', 'link add hub address 02:00:00:00:00:ff type bridge', "address add $SUBNET.1/24 dev hub", 'link set hub up');
}

# Connect a host that has just booted.  It has the same MAC address each time.
sub plug
{
	my ($host) = @_;
	my $n = $host->{number};

	ip("link add link$n type veth peer name eth0 address 02:00:00:00:00:0$n netns $host->{init}", "link set link$n master hub up");
	run($host->enter, 'sh', '-ec', "ip link set lo up; ip address add $host->{address}/24 dev eth0; ip link set eth0 up");
	return;
}

sub unplug
{
	my ($host) = @_;

	return ip("link delete link$host->{number}");
}

# Silently drop all packets of a host, also those of clients, while $work runs.
sub while_disconnected
{
	my ($host, $work) = @_;

	ip("link set link$host->{number} nomaster");
	$work->();
	return ip("link set link$host->{number} master hub");
}

# Silently drop the packets that $to receives from $from; with @ports, only those of connections to these TCP ports.
sub cut
{
	my ($from, $to, @ports) = @_;
	my @matches = @ports ? map { "tcp $_ { " . join(', ', @ports) . ' }' } qw(sport dport) : ('');

	return run($to->enter, 'nft', join '; ', 'add table ip cut', 'add chain ip cut input { type filter hook input priority 0; }',
		map { "add rule ip cut input ip saddr $from->{address} $_ drop" } @matches);
}

sub remove_cuts
{
	my ($host) = @_;

	return run($host->enter, 'nft', 'flush ruleset');
}

# Delay and lose the packets on a host's link, in both directions.  Returns a function that ends this.
# It uses VDE's wirefilter because not every kernel has netem.
sub slow_down
{
	my ($host, $delay_ms, $loss_percent) = @_;
	my $n = $host->{number};
	my ($socket, $log) = ("$host->{directory}/cable$n", "$host->{logs}/cable.log");

	ip("tuntap add dev near$n mode tap", "tuntap add dev far$n mode tap", "link add cable$n type bridge",
		"link set near$n master cable$n up", "link set far$n master hub up", "link set cable$n up");
	run('rm', '-rf', $socket);

	# Both programs exit at the end of their input, so the pipes are kept.
	my @switch = spawn($log, 'vde_switch', '--hub', '--tap', "near$n", '--sock', $socket);
	wait_until('vde_switch has started', sub { -e "$socket/ctl" });
	my @filter = spawn($log, 'wirefilter', '--vde-plug', "$socket:tap://far$n", '--loss', $loss_percent,
		'--delay', $delay_ms . '+' . $delay_ms / 2);
	wait_until('wirefilter has started', sub { run('ip', 'link', 'show', "far$n") =~ /LOWER_UP/ });
	ip("link set link$n master cable$n");

	return sub {
		ip("link set link$n master hub");
		kill 'KILL', $filter[0], $switch[0];
		waitpid $_, 0 for $filter[0], $switch[0];
		ip(map { "link delete $_$n" } qw(near far cable));
	};
}

1;
