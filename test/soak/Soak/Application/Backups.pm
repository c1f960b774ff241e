# The built-in backups of application.pl: their schedule, their repository, and the check of what they restore.
package Soak::Application::Backups;

use strict;
use warnings;

use Soak::System qw(read_file run);
use Soak::Verdict;

# Short intervals, so that events coincide with backups and verifications.
my %SCHEDULE = (interval => '3min', full_interval => '15min', verify_interval => '10min');

sub repository { my ($cluster) = @_; return "$cluster->{directory}/repository"; }
sub archive { my ($cluster) = @_; return repository($cluster) . '/archive/soak'; }

# Returns the options for "patroni_ctl setup".
sub create_repository
{
	my ($cluster) = @_;

	run(qw(install -d -o postgres -g postgres), repository($cluster));
	return ('--backup-repository', repository($cluster));
}

sub start
{
	my ($cluster, $primary) = @_;

	$cluster->await('the first backup exists', sub { scalar $primary->list('backup') });
	return $cluster->edit_config($primary, { backup => \%SCHEDULE });
}

# The names of the archived segments.  pgBackRest appends a checksum, and ".partial" comes before that.
sub segments { my ($cluster) = @_; return [ map { m{/(\w{24})-\w{40}\.\w+\z} } glob archive($cluster) . '/*/*/*' ]; }

# The history file of the timeline of a segment.
sub history
{
	my ($cluster, $segment) = @_;

	return join '', map { read_file($_) } glob archive($cluster) . '/*/' . substr($segment, 0, 8) . '.history';
}

# Run $work while no member can use the archive.  Returns its results.
sub without_archive
{
	my ($cluster, $work) = @_;

	run(qw(chmod u-rwx), archive($cluster));
	my @results = $work->();

	run(qw(chmod u+rwx), archive($cluster));
	return @results;
}

# Recover a backup to the end of the archive.  Returns a message if it lacks one of the records.
sub lost_in
{
	my ($cluster, $label, @records) = @_;
	my ($host) = $cluster->standbys;

	$cluster->note("recovering $label to the end of the archive");
	$host->command(qw(copy create --latest --backup), $label);
	my ($socket) = map { $_->{Host} } $host->list('copy');
	my $ids = run($host->as_postgres(60), "$ENV{PG_BINDIR}/psql", qw(-XAt -d app -h), $socket, '-c', 'SELECT id FROM orders');
	my $lost = () = Soak::Verdict::lost_writes([ split /\n/, $ids ], @records);

	$host->command(qw(copy remove));
	return $lost ? "$label lacks $lost acknowledged rows" : ();
}

# A message for each backup that cannot be restored, and if the first or the last one does not yield all acknowledged rows.
# The first one needs all WAL of the run.
sub problems
{
	my ($cluster) = @_;
	my $primary = $cluster->last_primary;
	my @records = @{ $cluster->records };

	# A backup ends when its WAL has been archived.
	$cluster->take_backup;
	my @backups = sort { $a->{Backup} cmp $b->{Backup} } $primary->list('backup');

	$cluster->note(scalar @backups . ' backups are listed');
	return (map { "$_->{Backup} is not listed as restorable" } grep { !$_->{'Restorable from'} } @backups),
		map { lost_in($cluster, $_->{Backup}, @records) } @backups[ 0, -1 ];
}

1;
