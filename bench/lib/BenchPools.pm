# BenchPools: the programs of bench/pools, running on the application's host.
#
# A program's arguments are a statement, the pause between two writes in ms, and for each route its name,
# connection string and note, as "patroni_ctl dsn --driver" prints them.  It opens a pool for each route, and
# prints a line for each write: the route, the time in ms, and the statement's result or "error" and a message.

package BenchPools;

use strict;
use warnings;

use List::Util qw(all max);
use PatroniCluster;

use constant { PAUSE_MS => 50, STEADY_WRITES => 20, DIRECTORY => '/usr/lib/pools' };
use constant TABLE => 'CREATE TABLE writes (id uuid PRIMARY KEY DEFAULT gen_random_uuid())';
use constant WRITE => q{INSERT INTO writes DEFAULT VALUES RETURNING host(inet_server_addr()) || ' ' || id};

my $class_path = join ':', DIRECTORY, map { "/usr/share/java/$_.jar" } qw(postgresql HikariCP slf4j-api slf4j-nop);
my %programs = (
	psycopg => { driver => 'libpq', command => [ '/usr/bin/python3', DIRECTORY . '/pool.py' ] },
	jdbc => { driver => 'jdbc', command => [ qw(/usr/bin/java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp), $class_path, 'Pool' ] },
	pgx => { driver => 'pgx', command => [ DIRECTORY . '/pool' ] },
);

# The upstream version of a Debian package; undef if it is not installed.
sub package_version
{
	my ($package) = @_;
	my (undef, $out) = PatroniCluster::run_command([ qw(dpkg-query -W -f), '${db:Status-Status} ${Version}', $package ]);

	return $out =~ /^installed (?:\d+:)?([\d.]+)/ ? $1 : undef;
}

sub packages { return qw(python3-psycopg python3-psycopg-pool libpostgresql-jdbc-java libhikaricp-java golang-github-jackc-pgx-v4-dev); }

# Build the programs into the image of the hosts.
sub install
{
	my ($image) = @_;
	my ($status, undef, $err) = PatroniCluster::run_command([ 'sh', '-ec', <<'END_OF_TEXT', 'sh', $image . DIRECTORY, $class_path ], timeout => 600);
install -D -t "$1" bench/pools/pool.py
javac -cp "$2" -d "$1" bench/pools/Pool.java
CGO_ENABLED=0 GO111MODULE=off GOPATH=/usr/share/gocode go build -o "$1/pool" bench/pools/pool.go
END_OF_TEXT

	die "could not build the pools: $err\n" if $status != 0;
	return;
}

# Give a host Debian 13's psycopg, which is pure Python.  Returns its version.
sub install_newer_psycopg
{
	my ($hosts, $host) = @_;
	my $download = ($ENV{BUILD} // 'build') . '/psycopg';

	system 'scripts/newer-programs.sh', $download, qw(python3-psycopg python3-psycopg-pool python3-typing-extensions);
	system('cp', '-r', "$download/root/usr/lib/python3/dist-packages", $hosts->path($host, '/root')) == 0 or die "could not get a newer psycopg\n";
	return $hosts->on($host, "cd ${\DIRECTORY} && mv /root/dist-packages/* . && python3 -c 'import psycopg; print(psycopg.__version__)'");
}

# Start every driver's pool on each of these routes of a BenchHosts.
sub start
{
	my ($class, $cluster, @routes) = @_;
	my $self = bless { cluster => $cluster }, $class;

	for my $name (sort keys %programs)
	{
		my @arguments = map { ($_, $cluster->connection($programs{$name}{driver}, $_)) } @routes;

		$self->{output}{$name} = $cluster->start_client($name, @{ $programs{$name}{command} }, WRITE, PAUSE_MS, @arguments);
		$self->{writes}{$_}{$name} = [] for @routes;
	}
	return $self;
}

sub stop
{
	my ($self) = @_;

	return $self->{cluster}->stop_clients(keys %programs);
}

sub read_output
{
	my ($self) = @_;

	for my $name (keys %programs)
	{
		my $unread = \($self->{unread}{$name} //= '');

		1 while sysread $self->{output}{$name}, $$unread, 65_536, length $$unread;
		while ($$unread =~ s/^(\w+) (\d+) (\S+) (.*)\n//)
		{
			push @{ $self->{writes}{$1}{$name} }, { ms => $2, server => $3, id => $4 };
		}
	}
	return;
}

# Wait until the latest writes of every pool came after $since_ms, and succeeded on one server.  Returns its address.
sub wait_until_steady
{
	my ($self, $since_ms) = @_;

	return $self->{cluster}->wait_for('every pool writes', sub {
		my ($seen) = @_;

		$self->read_output;
		my @pools = map { values %$_ } values %{ $self->{writes} };

		return if grep { @$_ < STEADY_WRITES } @pools;
		my @latest = map { @$_[ -STEADY_WRITES() .. -1 ] } @pools;
		my $server = $latest[0]{server};

		$$seen = join "\n", map { "@{ $_->[-1] }{qw(ms server id)}" } @pools;
		return $server ne 'error' && (all { $_->{ms} > $since_ms && $_->{server} eq $server } @latest) && $server;
	});
}

# The outage of each pool since $begin_ms and the longest of each route, and how many acknowledged IDs are not in @stored.
sub metrics
{
	my ($self, $begin_ms, @stored) = @_;
	my %is_stored = map { $_ => 1 } @stored;
	my %result = (lost => 0);

	for my $route (keys %{ $self->{writes} })
	{
		for my $name (keys %programs)
		{
			my @acks = grep { $_->{server} ne 'error' } @{ $self->{writes}{$route}{$name} };

			$result{"${route}_${name}_ms"} = max map { $acks[$_]{ms} - $acks[ $_ - 1 ]{ms} } grep { $acks[$_]{ms} > $begin_ms } 1 .. $#acks;
			$result{lost} += grep { !$is_stored{ $_->{id} } } @acks;
		}
		$result{"${route}_ms"} = max map { $result{"${route}_${_}_ms"} } keys %programs;
	}
	return \%result;
}

1;
