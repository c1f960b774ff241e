# Finds false alarms: reasons of the verdict that nothing in a test explains.  t/790_soak_application.pl tests this.
#
# The evidence is patroni_cluster_reasons_total, which also counts a reason that has ended between two samples.
# A test names the causes that it has produced.  A code that no cause lists is always a false alarm.
package Soak::Alarms;

use strict;
use warnings;

use List::Util qw(any);

my %EXPLAINS = (
	# PostgreSQL stops, starts or changes its role, while all supervisors and the DCS run.
	restart => qr/no_leader|leader_(?:not_running|read_only|state_unknown)|not_checked|writes_unknown|commits_blocked|member_not_running
		|not_replicating|single_copy|no_candidate|citus_group_down|site_(?:no_primary|not_following|cannot_take_over|late|problem)/x,
	# A host or its network fails, or a node is added or removed.
	host => qr/member_(?:down|unreachable|stalled)|leader_(?:unreachable|stalled)|voters_awaited|dcs_\w+|failsafe_active|primary_without_dcs
		|witness_\w+|site_\w+|no_site_lease|writes_fail|citus_cannot_connect/x,
	# The DCS servers restart one at a time, and the standbys reconnect.
	rotation => qr/dcs_(?:server_down|server_not_voting|no_spare_vote)|not_replicating|single_copy|no_candidate/,
	crash => qr/crashes|failover_withheld|(?:member|leader)_stalled/,
	pause => qr/paused|operation|standby_kept/,
	proxy => qr/pgbouncer_not_routed|haproxy_unreachable|proxy_\w+|certificate_lacks_proxy/,
	slots => qr/slot_(?:lost|missing|endangered)/,
	backups => qr/archive_\w+|backup_\w+|repository_\w+|cluster_isolated/,
	disk => qr/disk_(?:low|full)|wal_kept|slot_forgotten|writes_fail|(?:member|leader)_stalled|no_candidate/,
);

# A test cannot contradict this measurement of its own host.
my $OF_LOAD = qr/^member_slow$/;

# The counts in a page of /metrics, by code.
sub counts
{
	my ($page) = @_;

	return { $page =~ /^patroni_cluster_reasons_total\{.*code="(\w+)"\} (\d+)$/mg };
}

# The codes that have begun to apply between two results of counts().  A restart of the supervisor resets its counts.
sub appeared
{
	my ($before, $after) = @_;
	my @codes = sort grep { $after->{$_} != ($before->{$_} // 0) } keys %$after;

	return @codes;
}

# Those of the codes that none of the causes in the array explains.
sub unexplained
{
	my ($causes, @codes) = @_;
	my @patterns = map { $EXPLAINS{$_} // die "unknown cause \"$_\"\n" } @$causes;

	return grep { my $code = $_; $code !~ $OF_LOAD && !any { $code =~ /^(?:$_)$/ } @patterns } @codes;
}

# A message for each false alarm of an event { name, from, to, causes }.  The samples are those of Soak::Verdict, with the
# codes that have appeared as their reasons.
sub false_alarms
{
	my ($event, @samples) = @_;
	my @messages;

	for my $sample (grep { $_->{time} > $event->{from} && $_->{time} <= $event->{to} } @samples)
	{
		push @messages, map { sprintf '%s: %s reported %s after %.0f s', $event->{name}, $sample->{host}, $_, $sample->{time} - $event->{from} }
		  unexplained($event->{causes}, split /,/, $sample->{reasons});
	}
	return @messages;
}

1;
