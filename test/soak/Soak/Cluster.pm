# Three hosts that "patroni_ctl setup" has configured, their WAL archive and their clients.
package Soak::Cluster;

use strict;
use warnings;

use Digest::SHA qw(hmac_sha256 sha256);
use FindBin;
use HTTP::Tiny;
use List::Util qw(first reduce);
use MIME::Base64 qw(encode_base64);
use Soak::Host;
use Soak::Network;
use Soak::System qw(append_file now read_file run spawn timestamp try_run write_file);
use Soak::Verdict;
use Time::HiRes qw(sleep);

my ($HOME, $CONFIG) = ($Soak::Host::HOME, $Soak::Host::CONFIG);

# Options: directory (disk images and the archive), logs, is_synchronous.
sub new
{
	my ($class, %options) = @_;

	return bless { %options, hosts => [ map { Soak::Host->new($_, $options{directory}, $options{logs}) } 1 .. 3 ] }, $class;
}

sub hosts { my ($self) = @_; return @{ $self->{hosts} }; }
sub others { my ($self, $host) = @_; return grep { $_ != $host } $self->hosts; }

# Print a line, and add it to the logs of the running services.
sub note
{
	my ($self, $text) = @_;
	my $line = timestamp() . " $text\n";

	print $line;
	append_file("$self->{logs}/soak.log", $line);
	$_->note($text) for $self->hosts;
	return;
}

# The only change to the file that "patroni_ctl setup" writes.
sub add_archive
{
	my ($self, $path) = @_;
	my $archive = "$self->{directory}/archive";
	my $text = read_file($path);
	my $settings = <<"END";
  recovery_conf:
    restore_command: "cp $archive/%f %p 2> /dev/null"
  parameters:
    archive_mode: "on"
    archive_command: "if test -e $archive/%f; then cmp %p $archive/%f; else cp --sparse=always %p $archive/%f.tmp && mv $archive/%f.tmp $archive/%f; fi"
END

	run('install', '-d', '-o', 'postgres', $archive);
	$text =~ s/^  parameters:.*\n/$settings/m or die "$CONFIG has no section postgresql.parameters\n";
	return write_file($path, $text);
}

# Follow the installation instructions: run setup on one host, copy its files, and run setup on the others.
sub start
{
	my ($self) = @_;
	my ($first, @others) = $self->hosts;

	$_->power_on for $self->hosts;
	run($first->enter, qw(patroni_ctl setup --force --scope soak --members), join(',', map { $_->{address} } $self->hosts),
		'--synchronous', $self->{is_synchronous} ? 'yes' : 'no', $CONFIG);
	$self->add_archive($first->path($CONFIG));
	for my $host (@others)
	{
		run('cp', glob($first->path("$HOME/main.*")), $host->path($HOME));
		run($host->enter, qw(patroni_ctl setup --force), $CONFIG);
	}
	run('sync', '-f', $_->path($HOME), $_->path($Soak::Host::VOLUME)) for $self->hosts;
	$_->start_services for $self->hosts;
	return;
}

# A SCRAM secret (RFC 5802) with one iteration, so that reconnecting clients take little CPU time.
sub scram_secret
{
	my ($password) = @_;
	my $salted = hmac_sha256("salt\0\0\0\1", $password);

	return sprintf 'SCRAM-SHA-256$1:%s$%s:%s', map { encode_base64($_, '') } 'salt',
		sha256(hmac_sha256('Client Key', $salted)), hmac_sha256('Server Key', $salted);
}

sub load_data
{
	my ($self, $primary) = @_;
	my ($ok, $output) = $primary->sql("CREATE TABLESPACE cold LOCATION '$Soak::Host::VOLUME/cold'", 60);

	die "could not create the tablespace: $output\n" unless $ok;
	($ok, $output) = $primary->sql(read_file("$FindBin::RealBin/schema.sql")
		. "CREATE ROLE soak LOGIN PASSWORD '" . scram_secret('soak') . "'", 300);
	die "could not load the data: $output\n" unless $ok;
	return ($primary->sql('SELECT pg_size_pretty(pg_database_size(current_database()))', 60))[1];
}

sub set_heartbeats
{
	my ($self, $primary, $timeout_ms) = @_;
	my ($ok, $output) = $primary->sql(qq{SELECT patroni.edit_config('{"heartbeat_timeout": $timeout_ms}')}, 60);

	die "could not set heartbeat_timeout: $output\n" unless $ok;
	$self->note("set heartbeat_timeout to $timeout_ms ms");
	return;
}

sub start_clients
{
	my ($self) = @_;

	local $ENV{PGPASSWORD} = 'soak';
	for my $host ($self->hosts)
	{
		my ($pid) = spawn("$self->{logs}/$host->{name}-client.log", $^X, "$FindBin::RealBin/client.pl", $host->{number},
			$host->{address}, "$self->{logs}/$host->{name}.records");

		push @{ $self->{clients} }, $pid;
	}
	return;
}

# Returns the number of clients that were still running.
sub stop_clients
{
	my ($self) = @_;

	kill 'TERM', @{ $self->{clients} };
	return scalar grep { waitpid($_, 0) > 0 && ($? & 127) == POSIX::SIGTERM() } @{ delete $self->{clients} };
}

# All acknowledged writes so far; see Soak::Verdict.
sub records
{
	my ($self) = @_;

	for my $host ($self->hosts)
	{
		open(my $file, '<', "$self->{logs}/$host->{name}.records") or next;
		seek $file, $host->{records_read} // 0, 0;
		my $text = do { local $/ = undef; <$file> } // '';
		close $file;

		my @new = Soak::Verdict::parse_records($text);
		$host->{records_read} += rindex($text, "\n") + 1;
		push @{ $self->{records} }, @new;
		$self->{newest} = reduce { $b->{sent} > $a->{sent} ? $b : $a } $self->{newest} // (), @new;
	}
	return $self->{records} // [];
}

# The acknowledged write that was sent last, or undef.
sub newest_record
{
	my ($self) = @_;

	$self->records;
	return $self->{newest};
}

# The host that acknowledged the newest write.
sub last_primary
{
	my ($self) = @_;
	my $name = $self->newest_record->{host};

	return first { $_->{name} eq $name } $self->hosts;
}

# Whether a load balancer would send clients to the host; $route is "primary" or "replica".
sub rest_says
{
	my ($host, $route) = @_;

	return HTTP::Tiny->new(timeout => 2)->get("http://$host->{address}:8008/$route")->{status} == 200;
}

# A member as Soak::Verdict::unhealthy_members() takes it.
sub observe
{
	my ($host, $id) = @_;
	my %member = (name => $host->{name});
	my ($ok, $row) = $host->sql(<<"END");
SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary' END, (SELECT count(*) FROM writes WHERE id = $id),
	count(*) FILTER (WHERE state = 'streaming'), count(*) FILTER (WHERE sync_state IN ('sync', 'quorum'))
FROM pg_stat_replication WHERE application_name NOT LIKE 'pg_basebackup%'
END

	@member{qw(role has_write streaming synchronous)} = $row =~ /^(\w+)\|(\d+)\|(\d+)\|(\d+)$/m if $ok;
	return \%member;
}

# Whether all hosts but this one have every acknowledged write that the cluster still has.
sub others_have_all_writes
{
	my ($self, $host) = @_;
	my $id = $self->newest_record->{id};

	sleep 0.3;
	return !grep { !observe($_, $id)->{has_write} } $self->others($host);
}

# Why the cluster is not healthy, or '' if it is.  The cheap checks come first.
sub problem
{
	my ($self) = @_;
	my $began = now();
	my $record = $self->newest_record;

	return 'no write is acknowledged' if !$record || $record->{acknowledged} < $began - 2;
	for my $host ($self->hosts)
	{
		my $route = $host->{name} eq $record->{host} ? 'primary' : 'replica';

		return "GET /$route fails on $host->{name}" unless rest_says($host, $route);
	}
	sleep 0.2;
	my @problems = Soak::Verdict::unhealthy_members($self->{is_synchronous}, map { observe($_, $record->{id}) } $self->hosts);
	return join '; ', @problems if @problems;
	return 'no write is acknowledged' if $self->newest_record->{sent} < $began;
	return '"patroni_ctl store" fails' unless ($self->last_primary->patroni_ctl('store'))[0];
	$self->{is_restored} = 0;
	return '';
}

# Wait up to $seconds.  Returns the last problem, or ''.
sub wait_until_healthy
{
	my ($self, $seconds) = @_;
	my $deadline = now() + $seconds;
	my $problem;

	sleep 1 while ($problem = $self->problem) && now() < $deadline;
	return $problem;
}

# The first host, if any, on which pg_rewind or pg_basebackup is running.
sub host_under_repair
{
	my ($self) = @_;

	return first { $_->processes(qr{^\S*pg_(?:rewind|basebackup)\0}) } $self->hosts;
}

# A checksum of both tables by host name, for Soak::Verdict::unequal_data().
sub checksums
{
	my ($self) = @_;
	my $query = join ' || ', map { "(SELECT ' $_:' || count(*) || ':' || sum(hashtext(t::text)) FROM $_ t)" } qw(writes ballast);
	my %checksums;

	for my $host ($self->hosts)
	{
		my ($ok, $checksum) = $host->sql("SELECT trim($query)", 120);

		$checksums{ $host->{name} } = $ok ? $checksum : undef;
	}
	return %checksums;
}

# Save what the logs do not show: the disks disappear when the test exits.
sub save_state
{
	my ($self) = @_;

	write_file("$self->{logs}/archive.txt", (try_run('ls', '-l', '--full-time', "$self->{directory}/archive"))[1]);
	for my $host (grep { $_->{init} } $self->hosts)
	{
		write_file("$self->{logs}/$host->{name}-state.txt", join "\n\n",
			(map { ($host->patroni_ctl($_))[1] } qw(list store history)),
			($host->sql('SELECT * FROM patroni.explain()'))[1],
			(try_run($host->as_postgres(30), 'sh', '-c', "cd $HOME; ps -ef; df . volume; ls -lA . * */soak */soak/pg_wal; "
				. "$ENV{PG_BINDIR}/pg_controldata */soak; tail -n 100 */soak/pg_wal/*.history */soak/backup_label"))[1]);
	}
	return;
}

1;
