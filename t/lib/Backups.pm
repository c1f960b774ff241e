# Backups: what the tests of "patroni_ctl backup" share.

package Backups;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(archive_segment labels_in reasons_of small_wal wait_for_backups);

use PatroniCluster;

# Complete a WAL segment, and return its name once archive_command has succeeded for it.
# Each new segment makes the archiver try again at once.
sub archive_segment
{
	my ($node) = @_;
	my $switch = "SELECT pg_walfile_name(pg_switch_wal()) FROM pg_logical_emit_message(false, 'test', '')";
	my $segment = $node->sql($switch);
	my $turns = 0;

	$node->{cluster}->wait_for("$segment is archived", sub {
		$node->sql($switch) if ++$turns % 20 == 0;
		return !-e "$node->{data_directory}/pg_wal/archive_status/$segment.ready";
	}, every_ms => 200);
	return $segment;
}

# The completed backups in a directory, by pgBackRest's own list.
sub labels_in
{
	my ($repository, $stanza) = @_;
	my @labels = PatroniCluster::slurp("$repository/backup/$stanza/backup.info") =~ /^(\d{8}-\S+?)=/mg;

	return @labels;
}

# The reasons about backups in a member's verdict.
sub reasons_of
{
	my ($node) = @_;
	my $reasons = $node->rest('/overview')->{json}{health}{reasons} // return 'no verdict';

	return join ' ', sort grep { /^(?:backup|repository)_/ } map { $_->{code} } @$reasons;
}

# For the option "config" of a cluster.
sub small_wal
{
	my (undef, $config) = @_;

	push @{ $config->{bootstrap}{initdb} }, { 'wal-segsize' => 1 };
	return;
}

# Wait until the DCS lists so many backups and none is in progress.  Returns the key.
sub wait_for_backups
{
	my ($cluster, $count) = @_;

	return $cluster->wait_for("there are $count backups", sub {
		my $state = $cluster->key_json('backup') // return;

		return @{ $state->{backups} // [] } >= $count && !$state->{running} && $state;
	}, every_ms => 200);
}

1;
