# run as root
# Two sites, 40 ms apart, with a witness in three places and writing clients: which faults move the primary site and
# which do not, that two sites never acknowledge writes together, and that the old site rejoins without a base backup.
# PATRONI_TEST_LONG=1 repeats each fault five times, makes ten switchovers, and checks the times that it prints.

use strict;
use warnings;

use List::Util qw(max min);
use PatroniCluster;
use Test::More;
use TwoSites;

plan skip_all => 'needs root, network namespaces, VDE and PgBouncer' if !TwoSites::is_possible();

my $is_long = $ENV{PATRONI_TEST_LONG};
my ($ttl, $site_ttl) = $is_long ? (5, 12) : (10, 20);
my $sites = TwoSites->new(dcs => { ttl => $ttl, loop_wait => 1, retry_timeout => $is_long ? 2 : 3 }, multisite => { ttl => $site_ttl });
my ($primary, $standby) = $sites->sites;

sub now_us { return PatroniCluster::now_us(); }

# A client in this site that writes to whichever member of these sites accepts it.
sub writer_in
{
	my ($site, @targets) = @_;

	return $site->writer(in => 'etcd', nodes => [ map { $_->nodes } @targets ], interval_ms => 20, patience_ms => 0,
		connect_ms => 1000, no_wait => 1);
}

# A function that returns what the members of a site have logged since this call.
sub log_of
{
	my ($site) = @_;
	my %offset = map { $_->{name} => $_->log_size } $site->nodes;

	return sub { return join q{}, map { $_->log_text($offset{ $_->{name} }) } $site->nodes };
}

# Apply a fault that must move the primary site, and repair it.  Returns what the old site logged.
sub fail_over
{
	my ($what, $fault) = @_;
	my ($old, $new) = ($primary, $standby);
	my ($old_writer, $new_writer) = map { writer_in($_, $_) } $old, $new;
	my $log = log_of($old);

	$old_writer->wait_for_more;
	my $fault_us = now_us();
	$fault->($old);
	my $first = $sites->wait_for("$what: $new->{name} accepts writes", sub { ($new_writer->acks)[0] });
	$new_writer->wait_for_more;
	$sites->repair;
	$sites->wait_until_all_follow($new);
	$_->stop for $old_writer, $new_writer;
	($primary, $standby) = ($new, $old);

	my @lost = $new->missing_acks($old_writer->acks);
	my $lost_ms = @lost ? ($lost[-1]{acked_us} - $lost[0]{sent_us}) / 1000 : 0;
	my $resumed_ms = ($first->{acked_us} - $fault_us) / 1000;
	my $saved = max(0, $log->() =~ /saved diverged WAL .* it contains (\d+) commit/g);

	is(scalar(grep { $_->{sent_us} > $first->{acked_us} } $old_writer->acks), 0, "$what: the sites never acknowledge writes together");
	is($new->lost_writes($new_writer), 0, "$what: the new site keeps its writes");
	cmp_ok($saved, '>=', scalar @lost, "$what: the old site saves and reports the commits that were lost");
	unlike($log->(), qr/base backup/, "$what: it rejoins without a base backup");
	measured(sprintf '%s: writes resumed after %d ms (site ttl %d s); %d writes of %d ms lost', $what, $resumed_ms, $site_ttl, scalar @lost, $lost_ms);
	if ($is_long)
	{
		cmp_ok($resumed_ms, '<=', ($site_ttl + 3) * 1000, "$what: writes resume within the site ttl plus 3 s");
		cmp_ok($lost_ms, '<=', 2000, "$what: at most 2 s of writes are lost");
	}
	return $log->();
}

# Apply a fault that must not move the primary site, and repair it.  Returns what the client saw.
sub ride_out
{
	my ($what, $fault) = @_;
	my $writer = writer_in($primary, $primary);
	my $log = log_of($standby);

	$writer->wait_for_more;
	my $fault_us = now_us();
	$fault->();
	my $number = $sites->lease->{number};
	$sites->wait_for("$what: the site lease is renewed", sub { $sites->lease->{number} >= $number + 2 });
	$writer->wait_for_acks(20, after_us => $is_long ? max(now_us(), $fault_us + ($site_ttl + 1) * 1e6) : now_us());
	$sites->repair;
	my $result = $writer->stop;
	$sites->wait_until_all_follow($primary);
	unlike($log->(), qr/received promote request|base backup/, "$what: the standby site stays one");
	measured("$what: longest pause $result->{longest_gap_ms} ms, $result->{errors} errors");
	return $result;
}

# The leader dies; the short run stops it, which saves the wait for its lease.
sub fail_locally
{
	my ($site) = @_;
	my $old = $site->leader;

	$is_long ? $old->kill9 : $old->stop;
	$sites->wait_for("another member leads $site->{name}", sub { ($site->leader // $old) != $old });
	$sites->wait_until_all_follow($primary);
	return;
}

# Exchange the roles of the sites under a client of PgBouncer.
sub switch_over
{
	my ($pgbouncer, $count) = @_;
	my $writer = $primary->writer(nodes => [$pgbouncer], user => 'writer password=write dbname=app', any => 1, interval_ms => 10,
		patience_ms => 0, connect_ms => 60_000);
	my @logs = map { log_of($_) } $sites->sites;
	my @pauses_ms;

	for (1 .. $count)
	{
		my $begin_us = now_us();
		my ($status, undef, $err) =
		  $primary->patroni_ctl({ timeout => 300 }, 'site-switchover', '--target-site', $standby->{name}, '--force');

		die "the switchover to $standby->{name} failed: $err" if $status != 0;
		($primary, $standby) = ($standby, $primary);
		$writer->wait_for_more;
		push @pauses_ms, $writer->longest_gap($begin_us);
		$sites->wait_until_all_follow($primary);
	}
	is($writer->stop->{errors}, 0, 'site switchover: a client of PgBouncer gets no error');
	is($primary->lost_writes($writer), 0, 'site switchover: no write is lost');
	unlike(join(q{}, map { $_->() } @logs), qr/running pg_rewind|base backup|resuming PgBouncer unconditionally/,
		'site switchover: nothing is rewound or copied, and PgBouncer is resumed by the new primary');
	@pauses_ms = sort { $a <=> $b } map { int } @pauses_ms;
	measured("site switchover: pauses of @pauses_ms ms");
	cmp_ok($pauses_ms[ $count / 2 ], '<', 1000, 'site switchover: the median pause is under 1 s') if $is_long;
	return;
}

my $pgbouncer = $sites->add_pgbouncer;
$sites->start;
$primary->is_soon(sub { $primary->leader->sql(q{SELECT string_agg(application_name || ' ' || slot_name, ',' ORDER BY slot_name)
		FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid}) },
	'node2 node2,patroni_other_site patroni_other_site', 'the other site streams through a slot, and is not taken for a member');
is(join(q{}, map { $_->sql('SELECT is_open FROM patroni.lease') } $standby->nodes), 'ff', 'the fences of the standby site are closed');

switch_over($pgbouncer, $is_long ? 10 : 1);

for my $round (1 .. ($is_long ? 5 : 1))
{
	is(ride_out('link cut', sub { $sites->cut_link })->{errors}, 0, 'link cut: no write fails');
	is(ride_out('witness server lost', sub { $sites->{witness}->stop_etcd(($sites->{witness}->etcd_names)[ $round % 3 ]) })->{errors},
		0, 'witness server lost: no write fails');
	ride_out('failover in the standby site', sub { fail_locally($standby) });
	ride_out('failover in the primary site', sub { fail_locally($primary) });
	like(fail_over('site cut off', sub { $sites->cut_off(@_) }), qr/holding commits: neither the other site nor the witness DCS responds/,
		'site cut off: it holds its commits');
	fail_over('site lost', sub { $sites->lose(@_) });
}

# The other site still confirms the WAL, so nothing but the fence stops the old one.
fail_over('site without the witness', sub { $sites->cut_from_witness(@_) }) if $is_long;

done_testing();
