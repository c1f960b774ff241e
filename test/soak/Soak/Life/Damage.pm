# The operations of life.pl that leave an unusable backup in the repository.  See Soak::Life::Operations for their form.
package Soak::Life::Damage;

use strict;
use warnings;

use Soak::Life::Copies;
use Soak::Life::Plan;
use Soak::System qw(run);

my $OFFSET = 20_000;    # in the third page
my $GARBAGE = 'garbage';

# Write bytes at $OFFSET.  Returns those that were there.
sub exchange
{
	my ($path, $bytes) = @_;
	my $before;

	open(my $file, '+<:raw', $path) or die "could not open $path: $!\n";
	sysseek($file, $OFFSET, 0) && sysread($file, $before, length $bytes) && sysseek($file, $OFFSET, 0) && syswrite($file, $bytes) && close $file
	  || die "could not change $path: $!\n";
	return $before;
}

# The newest backup is unusable.  A moment after it must be recovered from an earlier one, now and in later steps.
sub check_unusable
{
	my ($cluster, $draw, $label) = @_;
	my $host = Soak::Life::Plan::pick($draw->{host}, $cluster->serving);
	my $copy = Soak::Life::Copies::copy_to($cluster, $draw, $cluster->mark);
	my $command = $cluster->command($host, @{ $copy->{words} });

	die "no copy could be made without $label\n" unless $command->succeeded;
	$copy->{conclude}->($command->outcome, $command);
	die "no usable backup follows $label\n" unless $cluster->command($host, qw(backup now))->succeeded;
	my ($row) = grep { $_->{Backup} eq $label } $cluster->last_primary->list('backup');
	die "$label is not listed as failed\n" if $row->{Verified} ne 'failed' || $row->{'Restorable to'};
	return;
}

# The primary has a damaged page during a backup.  The server has the intact one in its buffers.
sub damage
{
	my ($cluster, $draw) = @_;
	my $primary = $cluster->last_primary;

	return if $cluster->query($primary, 'SHOW data_checksums') ne 'on';
	$cluster->query($primary, $_) for 'VACUUM FREEZE ballast', 'CHECKPOINT', 'SELECT count(*) FROM ballast';
	my $table = $cluster->query($primary, "SELECT current_setting('data_directory') || '/' || pg_relation_filepath('ballast')");
	my $path = $primary->path(run($primary->enter, 'realpath', $table));
	my $intact = exchange($path, $GARBAGE);

	$cluster->note("  damaging a page of $table on $primary->{name}");
	return { words => [ qw(backup now), $draw->{variant} < 0.5 ? '--full' : () ], is_undisturbed => 1, conclude => sub {
		my ($outcome, $command) = @_;
		my ($label) = $command->output =~ /backup (\S+) was taken, but is unusable.*member "\Q$primary->{address}\E"/;

		exchange($path, $intact);
		die "the backup of a damaged page $outcome: " . $command->summary . "\n" if $outcome ne 'failed' || !$label;
		check_unusable($cluster, $draw, $label);
	} };
}

# A file of a new backup is deleted.
sub loss
{
	my ($cluster, $draw) = @_;

	return { words => [ qw(backup now), $draw->{variant} < 0.5 ? '--full' : () ], is_undisturbed => 1, conclude => sub {
		my (undef, $command) = @_;
		my ($label) = $command->output =~ /^Success: backup (\S+)/m or die $command->summary . "\n";
		my @files = sort split /\n/, run('find', "$cluster->{repository}/backup/soak/$label", qw(-type f ! -name backup.manifest*));
		my $file = Soak::Life::Plan::pick($draw->{target}, @files);

		$cluster->note("  deleting $file");
		unlink $file or die "could not delete $file: $!\n";
		check_unusable($cluster, $draw, $label);
	} };
}

1;
