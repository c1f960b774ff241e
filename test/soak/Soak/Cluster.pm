# The hosts that "patroni_ctl setup" has configured, their WAL archive and their clients.
package Soak::Cluster;

use strict;
use warnings;

use Digest::SHA qw(hmac_sha256 sha256);
use FindBin;
use List::Util qw(first reduce);
use MIME::Base64 qw(encode_base64);
use Soak::Host;
use Soak::System qw(append_file now read_file spawn timestamp try_run wait_until write_file);
use Soak::Topology;
use Soak::Verdict;
use Time::HiRes qw(sleep);

my $HOME = $Soak::Host::HOME;

# Options: directory (disk images and the archive), logs, topology, is_synchronous, patience.
sub new
{
	my ($class, %options) = @_;
	my $number = 0;

	return bless { %options, hosts => [ map { Soak::Host->new(++$number, @options{qw(directory logs)}, %$_) } Soak::Topology::hosts($options{topology}) ] }, $class;
}

sub hosts { my ($self) = @_; return @{ $self->{hosts} }; }
sub others { my ($self, $host) = @_; return grep { $_ != $host } $self->hosts; }
sub members { my ($self) = @_; return grep { $_->is_member } $self->hosts; }
sub group { my ($self, $number) = @_; return grep { $_->{group} == $number } $self->members; }
sub groups { my ($self) = @_; return grep { @$_ } map { [ $self->group($_) ] } 0, 1; }

# The hosts in the site of this one, including itself.
sub neighbors { my ($self, $host) = @_; return grep { $_->{site} eq $host->{site} } $self->hosts; }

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

# A SCRAM secret (RFC 5802) with one iteration, so that reconnecting clients take little CPU time.
sub scram_secret
{
	my ($password) = @_;
	my $salted = hmac_sha256("salt\0\0\0\1", $password);

	return sprintf 'SCRAM-SHA-256$1:%s$%s:%s', map { encode_base64($_, '') } 'salt',
		sha256(hmac_sha256('Client Key', $salted)), hmac_sha256('Server Key', $salted);
}

# The table "writes" becomes one shard in group 1.  The ballast stays local, so that each write commits in two phases.
sub distribute
{
	my ($self, $primary) = @_;

	wait_until('the worker is known', sub { ($primary->sql("SELECT count(*) FROM pg_dist_node WHERE groupid = 1 AND noderole = 'primary'"))[1] eq '1' });
	my ($ok, $output) = $primary->sql("SELECT create_distributed_table('writes', 'id', shard_count => 1); SELECT shardid FROM pg_dist_shard", 60);
	my ($shard) = $ok ? $output =~ /^(\d+)\z/m : ();

	die "could not distribute the table: $output\n" unless $shard;
	$_->{table} = "writes_$shard" for $self->group(1);
	return;
}

sub load_data
{
	my ($self, $primary) = @_;
	my ($ok, $output) = $primary->sql("CREATE TABLESPACE cold LOCATION '$Soak::Host::VOLUME/cold'", 60);

	die "could not create the tablespace: $output\n" unless $ok;
	($ok, $output) = $primary->sql(read_file("$FindBin::RealBin/schema.sql")
		. "CREATE ROLE soak LOGIN PASSWORD '" . scram_secret('soak') . "'", 300);
	die "could not load the data: $output\n" unless $ok;
	$self->distribute($primary) if $self->{topology} eq 'citus';
	return ($primary->sql('SELECT pg_size_pretty(pg_database_size(current_database()))', 60))[1];
}

sub set_timing
{
	my ($self, $primary, $timeout_ms, $window) = @_;
	my ($ok, $output) = $primary->sql(qq{SELECT patroni.edit_config('{"heartbeat_timeout": $timeout_ms, "health": {"window": $window}}')}, 60);

	die "could not set heartbeat_timeout and health.window: $output\n" unless $ok;
	$self->note("set heartbeat_timeout to $timeout_ms ms and health.window to $window s");
	return;
}

# An observer of the verdict for each member, and a client for each one of group 0.
sub start_clients
{
	my ($self) = @_;

	local $ENV{PGPASSWORD} = 'soak';
	for my $host ($self->members)
	{
		my $stem = "$self->{logs}/$host->{name}";

		push @{ $self->{clients} }, (spawn("$stem-client.log", $^X, "$FindBin::RealBin/observer.pl", @{$host}{qw(name address_file)}, "$stem.verdicts"))[0];
		next if $host->{group} != 0;
		($host->{client}) = spawn("$stem-client.log", $^X, "$FindBin::RealBin/client.pl", @{$host}{qw(number address_file)}, "$stem.records", 0.05);
		push @{ $self->{clients} }, $host->{client};
	}
	return;
}

# Returns the number of clients and observers that had ended early.
sub stop_clients
{
	my ($self) = @_;

	kill $_, @{ $self->{clients} } for qw(TERM CONT);
	return scalar grep { waitpid($_, 0) <= 0 || ($? & 127) != POSIX::SIGTERM() } @{ delete $self->{clients} };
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

# A member as Soak::Verdict::unhealthy_members() takes it.
sub observe
{
	my ($host, $id) = @_;
	my %member = (name => $host->{name});
	my $source = $host->{table} ? "$host->{table} WHERE id" : "ballast WHERE id = $id % 100000 AND version";
	my ($ok, $row) = $host->sql(<<"END");
SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'primary' END, (SELECT count(*) FROM $source = $id),
	count(*) FILTER (WHERE state = 'streaming'), count(*) FILTER (WHERE sync_state IN ('sync', 'quorum'))
FROM pg_stat_replication WHERE application_name NOT LIKE 'pg_basebackup%'
END

	@member{qw(role has_write streaming synchronous)} = $row =~ /^(\w+)\|(\d+)\|(\d+)\|(\d+)$/m if $ok;
	return \%member;
}

# Whether all members but this one have every acknowledged write that the cluster still has.
sub others_have_all_writes
{
	my ($self, $host) = @_;
	my $id = $self->newest_record->{id};

	sleep 0.3;
	return !grep { !observe($_, $id)->{has_write} } grep { $_->is_member } $self->others($host);
}

# A new clone that is promoted at once cannot know what was archived, and asks for a backup.  Those are counted.
sub note_backup
{
	my ($self, $host) = @_;
	my $primary = first { $_->rest_says('primary') } $self->group($host->{group}) or return;

	return if now() < ($self->{backup_time} // 0) + 20;
	$self->note("recording a backup on $primary->{name}, because the archive may have a gap");
	$primary->sql("SELECT pg_backup_start('soak', true); SELECT pg_backup_stop()", 60);
	$self->{backups}++;
	$self->{backup_time} = now();
	return;
}

# Why the cluster is not healthy, or '' if it is.  The cheap checks come first.
sub problem
{
	my ($self) = @_;
	my $began = now();
	my $record = $self->newest_record;

	return 'no write is acknowledged' if !$record || $record->{acknowledged} < $began - 2;
	for my $host ($self->members)
	{
		my @routes = $host->{name} eq $record->{host} ? 'primary' : ('replica', $host->{site} ? 'standby-leader' : (), $host->{group} ? 'primary' : ());

		return "GET /$routes[0] fails on $host->{name}" unless first { $host->rest_says($_) } @routes;
		my $verdict = read_file("$self->{logs}/$host->{name}.verdicts") =~ /^\S+ (\S+) (.*)\n\z/m && $1 > $began - 5 ? $2 : 'nothing';

		$self->note_backup($host) if $verdict eq 'degraded archive_gap';
		return "$host->{name} reports $verdict" if $verdict !~ /^healthy/;
	}
	sleep 0.2;
	my @problems = map { Soak::Verdict::unhealthy_members($self->{is_synchronous}, map { observe($_, $record->{id}) } @$_) } $self->groups;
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

# A checksum of the tables of one group by host name, for Soak::Verdict::unequal_data().
sub checksums
{
	my (@members) = @_;
	my $query = join ' || ', map { "(SELECT ' $_:' || count(*) || ':' || sum(hashtext(t::text)) FROM $_ t)" } $members[0]{table} // qw(writes ballast);
	my %checksums;

	for my $host (@members)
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

	write_file("$self->{logs}/archive.txt", (try_run('ls', '-l', '--full-time', "$self->{directory}/archive0"))[1]);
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
