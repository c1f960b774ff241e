# The cluster of life.pl: four hosts, of which three or four are members, and what the test expects of them.
#
#   version    the major version that the members must run
#   upgrade    { from, moment } of an upgrade that is not finished
#   kept       the host that "upgrade --keep" has stopped
#   rollbacks  see Soak::Life::Ledger
#   marks      the moments to which a restore can be asked to return
package Soak::Life::Cluster;

use strict;
use warnings;

use parent 'Soak::Cluster';

use FindBin;
use HTTP::Tiny;
use JSON::PP qw(decode_json);
use List::Util qw(first);
use Soak::Host;
use Soak::Life::Command;
use Soak::Life::Layout;
use Soak::Life::Ledger;
use Soak::System qw(now run spawn try_run write_file);
use Soak::Verdict;
use Time::HiRes qw(sleep);

# Options: directory, logs, layout, versions, patience.
sub new
{
	my ($class, %options) = @_;
	my $mounts = Soak::Life::Layout::mounts($options{layout});
	my @hosts = map { Soak::Host->new($_, @options{qw(directory logs)}, mounts => $mounts, $_ < 4 ? (group => 0) : ()) } 1 .. 4;

	return bless { %options, hosts => \@hosts, version => $options{versions}[0], repository => "$options{directory}/repository", rollbacks => [], marks => [] }, $class;
}

sub serving { my ($self) = @_; return grep { $_ != ($self->{kept} // 0) } $self->members; }
sub standbys { my ($self) = @_; return grep { $_ != $self->last_primary } $self->serving; }
sub command { my ($self, @arguments) = @_; return Soak::Life::Command->start($self, @arguments); }

# The parts of the timeline of a record; see life.sql.
sub version_of { my ($record) = @_; return substr $record->{timeline}, 0, 2; }
sub timeline_of { my ($record) = @_; return $record->{timeline} % 1000; }

# The result of a query that must succeed.
sub query
{
	my ($self, $host, $query) = @_;
	my ($ok, $output) = $host->sql($query, $self->{patience});

	die "on $host->{name}, \"$query\" failed: $output\n" unless $ok;
	return $output;
}

sub encryption_option { my ($self) = @_; return $self->{layout}{backups} eq 'encrypted' ? '--encrypt' : (); }

# The name and value of the variable with the repository's passphrase, if it has one.
sub passphrase_variable
{
	my ($self) = @_;

	return $self->encryption_option ? (PGBACKREST_REPO1_CIPHER_PASS => $self->last_primary->command(qw(backup key))) : ();
}

sub ids { my ($self, $host) = @_; return [ split /\n/, $self->query($host, 'SELECT id FROM writes') ]; }

sub start_clients
{
	my ($self) = @_;

	local $ENV{PGPASSWORD} = 'soak';
	for my $host ($self->hosts)
	{
		my $stem = "$self->{logs}/$host->{name}";

		push @{ $self->{clients} }, (spawn("$stem-client.log", $^X, "$FindBin::RealBin/client.pl", @{$host}{qw(number address_file)}, "$stem.records", 0.25))[0];
	}
	return;
}

# Wait until $problem returns nothing.  Dies with its last result otherwise.
sub await
{
	my ($self, $problem) = @_;
	my ($began, $noted) = (now(), now());

	while (my $text = $problem->())
	{
		die "after $self->{patience} s, $text\n" if now() > $began + $self->{patience};
		if (now() > $noted + 60)
		{
			$self->note("  waiting: $text");
			$noted = now();
		}
		sleep(now() < $began + 2 ? 0.5 : 2);
	}
	return;
}

sub overview
{
	my ($host) = @_;

	local $SIG{PIPE} = 'IGNORE';
	my $response = HTTP::Tiny->new(timeout => 20, verify_SSL => 0)->get("https://$host->{address}:8008/overview");
	return $response->{success} ? decode_json($response->{content}) : undef;
}

# Why the cluster is not idle with a primary, or ''.
sub activity
{
	my ($self) = @_;
	my $record = $self->newest_record;

	return 'no write is acknowledged' if !$record || $record->{sent} < now() - 2;
	my ($ok, $running) = $self->last_primary->sql("SELECT operation || ': ' || coalesce(message, '') FROM patroni.rolling WHERE state = 'running'", 60);
	return !$ok ? "the primary does not answer: $running" : $running && "an operation is running: $running";
}

sub await_idle
{
	my ($self) = @_;
	my $began = now();

	return $self->await(sub { $self->newest_record->{sent} < $began ? 'no write is acknowledged' : $self->activity });
}

sub not_running
{
	my ($self) = @_;

	return join ', ', map { "$_->{name} is not running" } grep { !$_->rest_says('read-only') } $self->serving;
}

# In a step that was disturbed, run the command in the hint of a reason that has lasted for a minute, once.
sub follow_hint
{
	my ($self, $reason) = @_;
	my ($command) = ($reason->{hint} // '') =~ /patroni_ctl (resume|backup now(?: --full)?|reinit soak [\d.]*\d)/ or return;
	my $hint = $self->{hints}{$command} //= { since => now() };

	return if !$self->{is_disturbed} || now() < $hint->{since} + 60 || $hint->{is_followed}++;
	$self->note("  following the hint of $reason->{code}: $reason->{hint}");
	$self->{hints_followed}++;
	return $self->command($self->last_primary, split(' ', $command), $command =~ /^reinit/ ? '--force' : ())->outcome;
}

sub verdict_problem
{
	my ($self, $host) = @_;
	my $overview = overview($host) or return "the REST API of $host->{name} does not answer";
	my @reasons = grep { !$self->{kept} || ($_->{member} // '') ne $self->{kept}{address} } @{ $overview->{health}{reasons} // die "/overview has no reasons\n" };

	$self->follow_hint($_) for @reasons;
	return join '; ', map { "$host->{name} reports $_->{code} ($_->{message})" } @reasons;
}

sub observe
{
	my ($host, $id) = @_;
	my %member = (name => $host->{name});
	my ($ok, $row) = $host->sql(<<"END", 60);
SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary' END, (SELECT count(*) FROM writes WHERE id = $id),
	count(*) FILTER (WHERE state = 'streaming'), count(*) FILTER (WHERE sync_state IN ('sync', 'quorum'))
FROM pg_stat_replication
END

	die "the verdict has no objection to $host->{name}, which says: $row\n" if $row =~ /invalid page|could not (?:open file|read block)/;
	@member{qw(role has_write streaming synchronous)} = split /\|/, $row if $ok;
	return \%member;
}

# Why the cluster is not healthy, or ''.  If it is, every member has replayed the record "replayed".
sub problem
{
	my ($self) = @_;
	my $record = $self->{replayed} = $self->newest_record;
	my $problem = $self->activity;

	$problem ||= $self->verdict_problem($_) for $self->serving;
	return $problem || join '; ', Soak::Verdict::unhealthy_members(1, map { observe($_, $record->{id}) } $self->serving);
}

sub settle
{
	my ($self) = @_;

	delete $self->{hints};
	return $self->await(sub { $self->problem });
}

# Messages that say what is wrong with the server on a host, which should have the data of that moment.
sub data_problems
{
	my ($self, $host, $moment) = @_;
	my @problems = Soak::Life::Ledger::differences($self->ids($host), $moment, $self->{rollbacks}, @{ $self->records });

	push @problems, 'has wrong rows in the table "ballast"' if $self->query($host, 'SELECT count(*) FROM ballast WHERE payload = md5(id::text)') != 5000;
	for my $database (split /\n/, $self->query($host, "SELECT datname FROM pg_database WHERE NOT datistemplate AND datname <> 'postgres'"))
	{
		my ($ok, $output) = $host->sql("\\connect $database", 60);

		push @problems, "refuses connections to the database $database: $output" unless $ok;
	}
	return @problems;
}

# Wait until the cluster is healthy, and die unless each member has what it should.
sub check_members
{
	my ($self) = @_;
	my @problems;

	$self->settle;
	for my $host ($self->serving)
	{
		my $version = int($self->query($host, 'SHOW server_version_num') / 10_000);
		my $wal = $self->query($host, 'SHOW data_directory') . '/pg_wal/';

		push @problems, map { "$host->{name} $_" } $self->data_problems($host, Soak::Life::Ledger::moment($self->{replayed}{sent}, 'Inf')),
			$version != $self->{version} ? "runs version $version instead of $self->{version}" : (),
			$self->{layout}{wal} eq 'volume' && run($host->enter, qw(stat -c %m), $wal) !~ m{/(?:wal-)?volume$} ? 'has its WAL on the disk of the data' : ();
	}
	die join("\n", @problems) . "\n" if @problems;
	return;
}

# Add the present moment to the marks, with its time, WAL position and restore point.  Returns it.
sub mark
{
	my ($self) = @_;
	my %mark = (name => 'mark' . @{ $self->{marks} }, record => $self->newest_record, rollbacks => scalar @{ $self->{rollbacks} }, earliest => now());

	# The transaction ID makes the commit wait for a standby, so the restore point survives a failover.
	@mark{qw(time lsn)} = split /\|/, $self->query($self->last_primary, "SELECT clock_timestamp(), pg_create_restore_point('$mark{name}'), txid_current()");
	$mark{latest} = now();
	$self->query($self->last_primary, 'SELECT pg_switch_wal()');
	push @{ $self->{marks} }, \%mark;
	return \%mark;
}

sub save_state
{
	my ($self) = @_;

	write_file("$self->{logs}/repository.txt", (try_run('sh', '-c', "cd $self->{repository}; tail -n 99 archive/*/*/*.history */*/*.info; ls -lR --full-time archive"))[1]);
	for my $host (grep { $_->{init} } $self->members)
	{
		write_file("$self->{logs}/$host->{name}-state.txt", join "\n\n", (map { ($host->patroni_ctl($_))[1] } qw(list history backup)),
			(try_run($host->as_postgres(30), 'sh', '-c', "cd $Soak::Host::HOME; ps -ef; find . /etc/postgresql -maxdepth 3 -ls; "
				. 'grep -v password main.yml; tail -n 100 */*.patroni-* /var/log/postgresql/*'))[1]);
	}
	return;
}

1;
