# What an operator does to a healthy cluster in the soak test.  Each command must succeed at the first attempt.
# The functions have the arguments of those in Soak::Faults.
package Soak::Operations;

use strict;
use warnings;

use List::Util qw(first);
use Soak::Host;
use Soak::System qw(run);
use Soak::Topology;
use Time::HiRes qw(sleep);

sub member { my ($cluster, $host) = @_; return $host->is_member ? $host : $cluster->last_primary; }

sub pause
{
	my ($cluster, $fault, $target) = @_;
	my $host = member($cluster, $target);
	my $victim = $fault->{variant} < 0.35 ? 'patroni_supervisor' : $fault->{variant} < 0.7 ? '/postgres' : '';

	$cluster->note("  pausing on $host->{name} for $fault->{seconds} s" . ($victim ? ", and killing $victim there" : ''));
	$host->command(qw(pause --wait));
	kill 'KILL', $host->processes(qr{^\S*$victim\0}) if $victim;
	sleep $fault->{seconds};
	return $host->command(qw(resume --wait));
}

sub rolling_restart
{
	my ($cluster, $fault, $target) = @_;
	my $host = member($cluster, $target);

	if ($cluster->{topology} eq 'sites' && $fault->{variant} < 0.5)
	{
		$cluster->note("  site switchover on $host->{name}");
		$host->command(qw(site-switchover --force));
		my $problem = $cluster->wait_until_healthy(120);

		die "not healthy after a site switchover: $problem\n" if $problem;
	}
	$cluster->note("  rolling restart on $host->{name}");
	return $host->command(qw(restart soak --rolling --force), $cluster->{topology} eq 'citus' ? ('--group', $host->{group}) : ());
}

# A standby is lost for good.  Its replacement has a new address, unless that needs an edit of other files.
sub replace_node
{
	my ($cluster, $fault) = @_;
	my @standbys = grep { !$_->{has_site_dcs} && $_->rest_says('replica') } $cluster->members;
	my $host = $standbys[ $fault->{target} * @standbys ];
	my $helper = first { $_ != $host && $_->is_member } $cluster->neighbors($host);
	my $old_address = $host->{address};

	$cluster->note("  replacing $host->{name}");
	$host->replace($cluster->{topology} =~ /sites|citus/ ? () : 20 + $cluster->{replacements}++);
	$helper->command(qw(node replace --force), $old_address, $host->{address}) if $host->{address} ne $old_address;
	if ($cluster->{topology} eq 'citus')
	{
		Soak::Topology::set_up_from($host, Soak::Topology::shared_files($helper));
	}
	else
	{
		run('sh', '-c', join ' ', $helper->enter, "patroni_ctl -c $Soak::Host::CONFIG node export $host->{address} |", $host->enter, 'patroni_ctl node join');
	}
	$host->enable('store@main', 'supervisor@main');
	$host->take_snapshot;
	$cluster->{is_restored} = 1;
	return;
}

1;
