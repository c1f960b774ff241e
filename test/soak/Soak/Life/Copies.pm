# The operations of life.pl that recover the backups beside the cluster.  See Soak::Life::Operations for their form.
package Soak::Life::Copies;

use strict;
use warnings;

use Soak::Host;
use Soak::Life::Cluster;
use Soak::Life::Layout;
use Soak::Life::Ledger;
use Soak::Life::Plan;

sub check_data
{
	my ($cluster, $what, $host, $moment) = @_;
	my @problems = $cluster->data_problems($host, $moment);

	die join('', map { "$what $_\n" } @problems) if @problems;    ## no critic (RequireCarping)
	return $cluster->note("  $what has the right rows");
}

sub copy
{
	my ($cluster, $draw) = @_;

	return copy_to($cluster, $draw, Soak::Life::Plan::pick($draw->{target}, @{ $cluster->{marks} }));
}

sub copy_to
{
	my ($cluster, $draw, $mark) = @_;
	my $version = Soak::Life::Cluster::version_of($mark->{record});
	my @words = (qw(copy create --time), $mark->{time}, $draw->{variant} < 0.5 ? qw(--database postgres) : (),
		$version != $cluster->{version} ? ('--bin-dir', Soak::Life::Layout::bin_dir($version)) : ());

	return { words => \@words, lines => 3, conclude => sub {
		my ($outcome, $command) = @_;
		my $host = $command->{host};

		return unless $host->is_member;
		my ($copy) = $host->list('copy');
		my $is_running = $copy && $copy->{State} eq 'running';

		die "the copy was created, but is not running\n" if $outcome eq 'succeeded' && !$is_running && !$cluster->{is_disturbed};
		if ($is_running)
		{
			local $host->{sockets} = $copy->{Host};
			check_data($cluster, 'the copy', $host, $mark);
		}
		$cluster->command($host, qw(copy remove))->outcome if $copy;
		die "the copy was not removed\n" if $host->list('copy');
	} };
}

# A staging cluster of one member, on a host of its own.
sub staging
{
	my ($cluster) = @_;
	my $host = $cluster->{staging_host} //= Soak::Host->new(8, @{$cluster}{qw(directory logs)}, mounts => []);
	my $archived = $cluster->mark;

	return unless $cluster->command($cluster->last_primary, qw(backup now))->succeeded;
	$host->power_on;
	$host->replace;
	Soak::Life::Layout::prepare_host($cluster, $host);
	return {
		words => [ qw(setup --force --memory 256MB --scope staging --members), $host->{address}, '--from-backup', $cluster->{repository}, $Soak::Host::CONFIG ],
		host => $host, is_undisturbed => 1, environment => { $cluster->passphrase_variable },
		conclude => sub {
			my ($outcome) = @_;

			die "the staging cluster was not set up\n" if $outcome ne 'succeeded';
			Soak::Life::Layout::edit_file($host, bin_dir => Soak::Life::Layout::bin_dir($cluster->{version}));
			$host->enable('store@main', 'supervisor@main');
			$cluster->await(sub { $host->rest_says('primary') ? '' : 'the staging cluster has no primary' });
			check_data($cluster, 'the staging cluster', $host, Soak::Life::Ledger::moment($archived->{earliest}, 'Inf'));

			# If this reached the repository, a later restore would lack rows.
			$cluster->query($host, $_) for 'DELETE FROM ballast', 'SELECT pg_switch_wal()';
			$host->power_off;
		},
	};
}

1;
