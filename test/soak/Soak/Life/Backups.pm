# Checks the backups that "patroni_ctl backup list" shows, with pgBackRest and PostgreSQL alone, on a host of its own.
package Soak::Life::Backups;

use strict;
use warnings;

use List::Util qw(first);
use Soak::Host;
use Soak::Life::Cluster;
use Soak::Life::Layout;
use Soak::Life::Ledger;
use Soak::System qw(now read_file run try_run write_file);
use Time::HiRes qw(time);
use Time::Local qw(timegm);

my $SCRATCH = "$Soak::Host::HOME/scratch";

# The last time in a label or a column, on the clock of the records.
sub clock_time
{
	my ($text) = @_;
	my ($year, $month, @rest) = $text =~ /.*(\d{4})-?(\d\d)-?(\d\d)[- ](\d\d):?(\d\d):?(\d\d)/ or die "invalid time: $text\n";

	return timegm(reverse(@rest), $month - 1, $year) - time + now();
}

# The last mark that the backup is said to reach before the next rollback or upgrade, or undef.
sub last_mark
{
	my ($cluster, $backup, $version) = @_;
	my $from = clock_time($backup->{Finished}) + 1;
	my $to = $backup->{'Restorable to'} ? clock_time($backup->{'Restorable to'}) : $from;
	my $rollbacks = grep { $_->{at} < $from } @{ $cluster->{rollbacks} };

	return first { $_->{earliest} > $from && $_->{latest} < $to && $_->{rollbacks} == $rollbacks && Soak::Life::Cluster::version_of($_->{record}) == $version }
		reverse @{ $cluster->{marks} };
}

# Recover to that mark, or else to the end of the backup.  Returns the moment.
sub recover
{
	my ($cluster, $host, $backup) = @_;
	my @pgbackrest = (qw(pgbackrest --no-config --stanza=soak --log-level-file=off), "--lock-path=$SCRATCH/lock", "--repo1-path=$cluster->{repository}", "--pg1-path=$SCRATCH/data");
	my @as_postgres = $host->as_postgres($cluster->{patience});
	local %ENV = (%ENV, $cluster->passphrase_variable);

	push @pgbackrest, '--repo1-cipher-type=aes-256-cbc' if $cluster->encryption_option;
	run(@as_postgres, 'sh', '-c', "rm -rf $SCRATCH $Soak::Life::Layout::TABLESPACE/*; mkdir $SCRATCH");
	run(@as_postgres, @pgbackrest, "--set=$backup->{Backup}", "--tablespace-map-all=$SCRATCH/tablespaces", qw(--type=immediate restore));
	my $version = 0 + read_file($host->path("$SCRATCH/data/PG_VERSION"));
	my $mark = last_mark($cluster, $backup, $version);
	my $timeline = $mark ? Soak::Life::Cluster::timeline_of($mark->{record}) : 'current';
	my $target = $mark ? "recovery_target_name = $mark->{name}" : 'recovery_target = immediate';

	$cluster->note("recovering $backup->{Backup} of version $version with $target, timeline $timeline");
	write_file($host->path("$SCRATCH/data/$_"), '') for qw(postgresql.auto.conf pg_ident.conf);
	write_file($host->path("$SCRATCH/data/pg_hba.conf"), "local all all peer\n");
	write_file($host->path("$SCRATCH/data/postgresql.conf"), join "\n", $target, "recovery_target_timeline = '$timeline'",
		"restore_command = '@pgbackrest archive-get %f %p'", "unix_socket_directories = '/var/run/postgresql'", "listen_addresses = ''",
		qw(recovery_target_action=promote hot_standby=off fsync=off shared_buffers=16MB), '');
	try_run(@as_postgres, Soak::Life::Layout::bin_dir($version) . '/pg_ctl', '-D', "$SCRATCH/data", '-l', "$SCRATCH/log", 'start');
	$cluster->await(sub {
		die 'the recovery failed: ' . run($host->enter, 'tail', '-n', 8, "$SCRATCH/log") . "\n" unless -e $host->path("$SCRATCH/data/postmaster.pid");
		return ($host->sql('SELECT 1'))[0] ? '' : 'the recovery has not ended';
	});
	return $mark // Soak::Life::Ledger::moment(clock_time($backup->{Backup}) - 1, clock_time($backup->{Finished}) + 1);
}

# A message for each fault of a backup that is listed as restorable, and for each that was reported but is not listed.
sub problems
{
	my ($cluster) = @_;
	my %listed = map { $_->{Backup} => $_ } $cluster->last_primary->list('backup');
	my @problems = map { "$_ is no longer listed" } grep { !$listed{$_} } sort keys %{ $cluster->{labels} };
	my @restorable = grep { $_->{'Restorable from'} // 1 } @listed{ sort keys %listed };    # 1.3.0 has no such column
	my $host = Soak::Host->new(9, @{$cluster}{qw(directory logs)});

	for my $backup (@restorable)
	{
		$host->power_on;
		eval {
			my $moment = recover($cluster, $host, $backup);

			# The first backup can be older than the tables.
			push @problems, map { "$backup->{Backup} $_" } $cluster->data_problems($host, $moment) if $moment->{earliest} > $cluster->{loaded_at};
			1;
		} or push @problems, split /\n/, "$backup->{Backup}: $@";
		$host->power_off;
	}
	$cluster->note(sprintf '%d of %d backups are listed as restorable', scalar @restorable, scalar keys %listed);
	return @restorable ? @problems : 'no backup is listed as restorable';
}

1;
