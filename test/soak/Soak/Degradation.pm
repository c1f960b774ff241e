# The faults of the soak test that leave the hosts running: an unreachable archive, a table that grows, exhausted resources and a crash loop.
# The functions have the arguments of those in Soak::Faults.
#
# Whether such a fault has an effect depends on the state of the cluster, so each one records what it observed:
#
#   name, from, to   the kind with its variant, and the times
#   text             the observations, for the summary
#   has_effect       false if the fault did not do what it is meant to do
#   is_stuck         no write was acknowledged after the archive had returned, or the table was dropped
#   stopped          the servers that stopped while a table filled the disks
#   max_failovers    how often the primary may change between the two times; undefined for no limit
package Soak::Degradation;

use strict;
use warnings;

use List::Util qw(max min sum0);
use Soak::Host;
use Soak::Operations;
use Soak::System qw(now read_file run try_run write_file);
use Time::HiRes qw(sleep);

# The value of health.window in seconds.  With the default of 300, each crash loop would take a quarter of a run.
our $HEALTH_WINDOW = 40;

my $HOME = $Soak::Host::HOME;
my $SEGMENT_MB = 16;

# Soft limits that are below what a process already has.  It keeps that and gets no more, so nothing is really used up.
# RLIMIT_AS is not suitable for memory: it also applies to the stack, and a process whose stack cannot grow gets SIGSEGV.
my %LIMITS = (
	memory => { option => 'data', label => 'data size', value => 4096 },
	processes => { option => 'nproc', label => 'processes', value => 1 },
	descriptors => { option => 'nofile', label => 'open files', value => 3 },
);
my %VARIANTS = (
	repository => [qw(fails stalls)],
	exhaust => [ qw(memory processes descriptors), 'shared memory' ],
	crashes => [ 'one host', 'any primary' ],
);

# The variants of a kind take turns.  Returns '' for the other kinds.
sub variant
{
	my ($fault) = @_;
	my $variants = $VARIANTS{ $fault->{kind} } or return '';

	return $variants->[ $fault->{turn} % @$variants ];
}

sub follows_primary { my ($fault) = @_; return variant($fault) eq 'any primary'; }

sub record
{
	my ($cluster, $fault, %effect) = @_;

	$cluster->note("  $effect{text}");
	push @{ $cluster->{effects} }, { %effect, name => $fault->{kind} . (variant($fault) && ' (' . variant($fault) . ')'), to => now() };
	return;
}

# Returns whether a write that was sent after $time is acknowledged within $seconds.
sub wait_for_write
{
	my ($cluster, $time, $seconds) = @_;
	my $deadline = now() + $seconds;

	sleep 0.1 while $cluster->newest_record->{sent} <= $time && now() < $deadline;
	return $cluster->newest_record->{sent} > $time;
}

# The names of the WAL segments on a host, including those that are kept for reuse.
sub segments
{
	my ($host) = @_;

	return map { m{/([0-9A-F]{24})$} } glob $host->path("$HOME/*/soak/pg_wal/*");
}

# Complete about one segment a second on the primary.  Returns the least free space of a member in MB, and the segments.
sub write_segments
{
	my ($cluster, $count) = @_;
	my $deadline = now() + 30 + 2 * $count;
	my (%is_written, @free_mb);

	while (keys %is_written < $count && now() < $deadline)
	{
		my $next = now() + 1;
		my ($ok, $output) = $cluster->last_primary->sql('SELECT pg_walfile_name(pg_switch_wal())', 5);

		$is_written{$1} = 1 if $ok && $output =~ /^([0-9A-F]{24})$/m;
		sleep max(0, $next - now());
		push @free_mb, map { $_->{disk}->free_mb($_->path($HOME)) } $cluster->members;
	}
	return (min(@free_mb), sort keys %is_written);
}

# The archive returns before the free space does: a small disk is not the cause, and must not prevent the recovery.
sub repository
{
	my ($cluster, $fault) = @_;
	my $from = now();
	my $free_mb = 260 + int(100 * $fault->{coin});
	my @archives = map { "$cluster->{directory}/archive$_" } 0, 1;
	my @marks = variant($fault) eq 'stalls' ? map { "$_.stalled" } @archives : ();

	# PostgreSQL reuses the segments that it has, so those are room too.
	my $count = 5 + int($free_mb / $SEGMENT_MB) + max map { scalar(() = segments($_)) } $cluster->group(0);

	$cluster->note('  archive_command ' . variant($fault) . " while $count segments are written, with $free_mb MB free on each member");
	$_->{disk}->leave_free($_->path($HOME), $free_mb) for $cluster->members;
	write_file($_, '') for @marks;
	run('chmod', '0', @archives);

	my ($least_mb, @written) = write_segments($cluster, $count);
	my %is_kept = map { $_ => 1 } segments($cluster->last_primary);
	my @unarchived = grep { !-e "$archives[0]/$_" } @written;

	run('chmod', '755', @archives);
	run('rm', @marks) if @marks;
	$cluster->note('  the archive is reachable again');
	my $is_stuck = !wait_for_write($cluster, now(), $cluster->{patience});

	$_->{disk}->make_room($_->path($HOME)) for $cluster->members;
	return record($cluster, $fault, from => $from, is_stuck => $is_stuck, has_effect => @unarchived * $SEGMENT_MB > $free_mb / 2,
		text => sprintf('%d of %d segments written, %d not archived, %d of those discarded by the primary; free space fell from %d to %d MB',
			scalar @written, $count, scalar @unarchived, scalar(grep { !$is_kept{$_} } @unarchived), $free_mb, $least_mb));
}

# The checkpointer and etcd of each host, which get new process IDs after a crash.
sub servers
{
	my (@hosts) = @_;

	return map { $_->{name} => join ' ', sort $_->processes(qr{^postgres: (?:\S+: )?checkpointer\b|^(?:\S*/)?etcd\0}) } @hosts;
}

# A table grows on the disks that also hold the DCS, until writes have been rejected for 15 s.  One member has up to 60 MB less.
# That includes the recycled WAL segments, which a member can remove: with much more room, it would rightly replace the primary.
sub growth
{
	my ($cluster, $fault, $target) = @_;
	my ($from, $primary) = (now(), $cluster->last_primary);
	my @hosts = grep { $_->is_member && $_->{group} == $primary->{group} } $cluster->neighbors($primary);
	my %before = servers(@hosts);
	my ($accepted_at, $grown_mb, $error) = (now(), 0, '');
	my %wal_mb = map { $_->{name} => $SEGMENT_MB * (() = segments($_)) } @hosts;
	my $room_mb = 500 + max(values %wal_mb);

	$_->{disk}->leave_free($_->path($HOME), $room_mb - $wal_mb{ $_->{name} } - ($_ == $target ? int(60 * $fault->{coin}) : 0)) for @hosts;
	$primary->sql('CREATE TABLE growing (d text); ALTER TABLE growing ALTER d SET STORAGE PLAIN');
	while (now() < $accepted_at + 15 && now() < $from + 300)
	{
		my ($ok, $output) = $primary->sql("INSERT INTO growing SELECT repeat('x', 7900) FROM generate_series(1, 512)", 30);

		($accepted_at, $grown_mb) = (now(), $grown_mb + 4) if $ok;
		$error = error_of($output) unless $ok;
		sleep($ok ? 0.1 : 0.5);
	}

	my $least_mb = min map { $_->{disk}->free_mb($_->path($HOME)) } @hosts;
	my %after = servers(@hosts);

	$cluster->last_primary->sql('DROP TABLE growing', 60);
	my $is_stuck = !wait_for_write($cluster, now(), $cluster->{patience});

	$_->{disk}->make_room($_->path($HOME)) for @hosts;
	return record($cluster, $fault, from => $from, is_stuck => $is_stuck, has_effect => scalar($error =~ /full/),
		stopped => [ grep { $before{$_} ne $after{$_} } sort keys %before ],
		text => "the table grew by $grown_mb MB, and left a member $least_mb MB; the last error: $error");
}

# '' if the process has exited.
sub soft_limit
{
	my ($pid, $limit) = @_;

	return read_file("/proc/$pid/limits") =~ /^Max $limit->{label} +(\w+)/m ? $1 : '';
}

# Root would need CAP_SYS_RESOURCE for this, which the owner of the process does not.  The process may have exited.
sub set_soft_limit
{
	my ($pid, $limit, $value) = @_;
	my ($ok, $output) = try_run(qw(setpriv --reuid=postgres --regid=postgres --clear-groups prlimit --pid), $pid, "--$limit->{option}=$value:");

	die "could not set a limit of process $pid: $output\n" if !$ok && read_file("/proc/$pid/cmdline") ne '';
	return;
}

# Also for the processes that have inherited the limit, including those that are forked meanwhile.
sub lift_limit
{
	my ($host, $limit) = @_;
	my $normal = soft_limit($host->{init}, $limit);

	while (my @limited = grep { soft_limit($_, $limit) eq $limit->{value} && read_file("/proc/$_/cmdline") ne '' } $host->processes)
	{
		set_soft_limit($_, $limit, $normal) for @limited;
	}
	return;
}

# The message in the output of psql, which has none if it timed out.
sub error_of
{
	my ($output) = @_;

	return $output =~ /^(?:psql: .*? failed: )?(.+)/ ? $1 : 'no response';
}

# Try a new session about once a second, each time after a call of $renew.  Returns "text" and "has_effect".
#
# The host's client keeps its session for up to 12 s, and then needs a new one too.  Otherwise it would continue to write,
# and the checks would know nothing of the outage.
sub try_sessions
{
	my ($host, $fault, $seconds, $renew) = @_;
	my $deadline = now() + $seconds;
	my $reconnect_at = now() + $fault->{delay} * min(12, $seconds / 2);
	my ($attempts, @errors) = (0);

	while (now() < $deadline)
	{
		$renew->();
		if (defined $reconnect_at && now() >= $reconnect_at)
		{
			kill 'USR1', $host->{client} if $host->{client};
			undef $reconnect_at;
		}
		my ($ok, $output) = $host->sql('SELECT 1', 2);

		$attempts++;
		push @errors, error_of($output) unless $ok;
		sleep 1;
	}
	return (has_effect => @errors > 0, text => @errors . " of $attempts new sessions failed on $host->{name}" . (@errors ? ", the first with: $errors[0]" : ''));
}

# As systemd-logind does with RemoveIPC.  New sessions fail only if they need a segment of dynamic shared memory, as they
# do in any real database.  So the statistics are first made to outgrow the main segment; see schema.sql.
sub remove_shared_memory
{
	my ($cluster, $fault, $host, $seconds) = @_;
	my $directory = $host->path('/dev/shm');
	my $deadline = now() + 30;

	die "$host->{name} has no /dev/shm of its own\n" if (stat $directory)[0] == (stat '/dev/shm')[0];
	while (1)
	{
		my ($ok, $output) = $host->sql('SELECT grow_statistics()', 20);

		last if $ok;
		return (has_effect => 0, text => "nothing was removed on $host->{name}: " . error_of($output)) if now() > $deadline;
		sleep 1;
	}

	my $count = unlink glob "$directory/*";
	$cluster->note("  removed $count files in /dev/shm of $host->{name}");
	return try_sessions($host, $fault, $seconds, sub { });
}

# A restart does not cure the host: a new postmaster gets the limit too.
sub limit_resource
{
	my ($cluster, $fault, $host, $seconds) = @_;
	my $resource = variant($fault);
	my $limit = $LIMITS{$resource};
	my $has_supervisor = $resource eq 'processes' && $fault->{coin} < 0.5;
	my $pattern = $has_supervisor ? qr{^\S*(?:/postgres\0|patroni_supervisor\b)} : qr{^\S*/postgres\0};

	$cluster->note('  the postmaster ' . ($has_supervisor ? 'and the supervisor ' : '') . "of $host->{name} can get no more $resource for $seconds s");
	my %effect = try_sessions($host, $fault, $seconds, sub {
		set_soft_limit($_, $limit, $limit->{value}) for grep { soft_limit($_, $limit) ne $limit->{value} } $host->processes($pattern);
	});

	lift_limit($host, $limit);
	return %effect;
}

sub exhaust
{
	my ($cluster, $fault, $target) = @_;
	my $from = now();
	my $inject = $LIMITS{ variant($fault) } ? \&limit_resource : \&remove_shared_memory;

	# Always longer than health.connect_timeout.
	return record($cluster, $fault, from => $from, $inject->($cluster, $fault, Soak::Operations::member($cluster, $target), $fault->{seconds} + 10));
}

# A recovery is complete when a write is acknowledged.
sub crashes
{
	my ($cluster, $fault) = @_;
	my ($from, $killed_at, $deadline) = (now(), now(), 'Inf');
	my $victim = $fault->{coin} < 0.5 ? 'walwriter' : 'checkpointer';
	my $follows = follows_primary($fault);
	my ($first, %kills);

	$cluster->note("  killing the $victim of " . ($follows ? 'each' : 'the first') . ' primary 2 s after each recovery');
	for (1 .. ($follows ? 8 : 5))
	{
		last unless wait_for_write($cluster, $killed_at + 0.5, 60);
		sleep 2;
		my $host = $cluster->last_primary;

		$first //= $host;
		last if $host != $first && (!$follows || now() > $deadline);
		$killed_at = now();
		next unless kill 'KILL', $host->processes(qr{^postgres: (?:\S+: )?$victim\b});
		$cluster->note("  killed the $victim of $host->{name}");
		$kills{ $host->{name} }++;

		# A crash later than health.window after the first failover may rightly cause another one.
		$deadline = $killed_at + $HEALTH_WINDOW - 5 if $host == $first;
	}

	# A failover counts for as long as the crashes are remembered.
	sleep max(0, $killed_at + $HEALTH_WINDOW + 5 - now()) if $follows;
	return record($cluster, $fault, from => $from, max_failovers => $follows ? 1 : undef, has_effect => sum0(values %kills) >= 3,
		text => 'crashes: ' . (join(', ', map { "$kills{$_} on $_" } sort keys %kills) || 'none'));
}

1;
