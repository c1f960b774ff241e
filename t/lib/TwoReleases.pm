# Members that have a server installation of their own each, with the previous release ("old") or this one ("new") in it.

package TwoReleases;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT = qw(OLD_RELEASE has_old_release programs_of use_own_server install installed_ctl start_with);

use File::Copy qw(copy);
use PatroniCluster;

use constant OLD_RELEASE => '1.8.0';

my ($stage) = $ENV{PATRONI_SUPERVISOR} =~ m{(.*)/bin/};
my %directory = (new => "$stage/bin", old => "$stage/release-" . OLD_RELEASE);
my %files;		# of each release: {place in an installation => file}

# Has scripts/previous-release.sh built it?
sub has_old_release { return -e "$directory{old}/patroni_supervisor"; }

# The directory with the programs of the "old" or the "new" release.
sub programs_of { my ($release) = @_; return $directory{$release}; }

# For the option "config" of a cluster.
sub use_own_server
{
	my ($node, $config) = @_;
	my ($relative) = $ENV{PG_BINDIR} =~ m{^\Q$stage\E/pg(/.*)/bin$} or die $ENV{PG_BINDIR};

	$config->{postgresql}{bin_dir} = "$node->{directory}/pg$relative/bin";
}

sub find_files
{
	for my $file (split /\n/, (PatroniCluster::run_command([ 'find', "$stage/pg", '-name', 'patroni_*' ]))[1])
	{
		my ($place, $name) = $file =~ m{^\Q$stage\E/pg/(.*?([^/]+))$};

		$files{new}{$place} = $file;
		$files{old}{$place} = "$directory{old}/$name" if -e "$directory{old}/$name";
	}
}

# Put files where "make install" does; a running server keeps those that it has.
sub install
{
	my ($node, $release) = @_;
	my $server = "$node->{directory}/pg";

	find_files() unless %files;
	-e $server or system('cp', '-a', "$stage/pg", $server) == 0 or die 'no copy of the server';
	for my $place (sort keys %{ $files{$release} })
	{
		unlink "$server/$place";
		copy($files{$release}{$place}, "$server/$place") or die "$place: $!";
	}
	$node->{release} = $release;
}

# A node's ctl() with the program of the release that is installed there.
sub installed_ctl { my ($node, @words) = @_; return $node->ctl({ program => "$directory{ $node->{release} }/patroni_ctl" }, @words); }

# Start a member that does not run with that release.
sub start_with
{
	my ($node, $release) = @_;

	install($node, $release);
	$node->start(program => "$directory{$release}/patroni_supervisor");
}

1;
