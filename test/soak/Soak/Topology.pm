# The topologies of the soak test: which hosts there are, and how the manual says to set them up.
package Soak::Topology;

use strict;
use warnings;

use Soak::Host;
use Soak::System qw(append_file read_file run wait_until write_file);

my ($HOME, $CONFIG, $WITNESS) = ($Soak::Host::HOME, $Soak::Host::CONFIG, $Soak::Host::WITNESS);

# The members of a "group" have the same data.  The clients write to group 0.  A host without one only votes.
my %HOSTS = (
	default => [ ({ group => 0 }) x 3 ],
	witness => [ ({ group => 0 }) x 2, {} ],
	sites => [ (map { ({ group => 0, site => $_, has_site_dcs => 1 }, ({ group => 0, site => $_ }) x 2) } qw(north south)), { site => 'third', has_site_dcs => 1 } ],
	citus => [ ({ group => 0 }) x 2, ({ group => 1 }) x 3 ],
);

sub names { my @names = sort keys %HOSTS; return @names; }
sub hosts { my ($name) = @_; return @{ $HOSTS{$name} }; }
sub addresses { my (@hosts) = @_; return join ',', map { $_->{address} } @hosts; }

# Apart from the section "citus", this is the only change to the file that "patroni_ctl setup" writes.
# The fault "repository" creates the file that stalls archive_command.
sub add_archive
{
	my ($cluster, $path) = @_;
	my $archive = "$cluster->{directory}/archive0";
	my $text = read_file($path);
	my $settings = <<"END";
  recovery_conf:
    restore_command: "cp $archive/%f %p 2> /dev/null"
  parameters:
    archive_mode: "on"
    archive_command: "while test -e $archive.stalled; do sleep 1; done; if test -e $archive/%f; then cmp %p $archive/%f; else cp --sparse=always %p $archive/%f.tmp && mv $archive/%f.tmp $archive/%f; fi"
END

	run('install', '-d', '-o', 'postgres', map { "$cluster->{directory}/archive$_" } 0, 1);
	$text =~ s/^  parameters:.*\n/$settings/m or die "$CONFIG has no section postgresql.parameters\n";
	return write_file($path, $text);
}

# Give a host these files, and run setup there.
sub set_up_from
{
	my ($host, @files) = @_;

	run('cp', @files, $host->path($HOME));
	write_file($host->path($CONFIG), read_file($host->path($CONFIG)) =~ s/(group: |\/archive)\d/$1$host->{group}/gr) if $host->is_member;
	return run($host->enter, qw(patroni_ctl setup --force), $host->is_member ? () : '--witness', $CONFIG);
}

sub shared_files { my ($host) = @_; return ($host->path($CONFIG), glob $host->path("$HOME/main.ca.*")); }

# Set up and start the cluster, or the first site.
sub start
{
	my ($cluster) = @_;
	my ($first, @others) = $cluster->neighbors(($cluster->hosts)[0]);

	$_->power_on for $cluster->hosts;
	run($first->enter, qw(patroni_ctl setup --force --secure --scope soak --members), addresses($first, @others),
		'--synchronous', $cluster->{is_synchronous} ? 'yes' : 'no', $CONFIG);
	add_archive($cluster, $first->path($CONFIG));
	append_file($first->path($CONFIG), "citus: {group: 0, database: postgres}\n") if $cluster->{topology} eq 'citus';
	set_up_from($_, shared_files($first)) for @others;
	$_->enable('store@main', $_->is_member ? 'supervisor@main' : ()) for $first, @others;
	return;
}

# "Setting up" in docs/multisite.md.
sub add_second_site
{
	my ($cluster) = @_;
	my ($first) = $cluster->hosts;
	my @south = grep { $_->{site} eq 'south' } $cluster->hosts;
	my @voters = grep { $_->{has_site_dcs} } $cluster->hosts;
	my $files = $first->path("$HOME/sites");

	run($first->enter, qw(patroni_ctl setup --site north --second-site south --automatic-site-failover --members), addresses(@south), '--witness-dcs', addresses(@voters), $CONFIG);
	for my $host (@voters)
	{
		run('cp', "$files/witness.yml", $host->path($HOME));
		run($host->enter, qw(patroni_ctl setup --witness --force), $WITNESS);
		$host->enable('store@witness');
	}
	wait_until('the witness is up', sub { ($first->patroni_ctl('-c', $WITNESS, 'store'))[0] });
	run('cp', "$files/north/main.yml", $_->path($HOME)) for $cluster->neighbors($first);
	run('sync', '-f', $_->path($HOME)) for $cluster->neighbors($first);
	$first->command(qw(reload soak --force));
	set_up_from($_, glob "$files/south/*") for @south;
	$_->enable('store@main', 'supervisor@main') for @south;
	return;
}

1;
