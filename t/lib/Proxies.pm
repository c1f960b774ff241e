# An HAProxy and a PgBouncer, configured as docs/reference/proxies.md describes, that the members control.

package Proxies;

use strict;
use warnings;

use HTTP::Tiny;
use PatroniCluster;

my $password = 'console secret';

sub are_installed
{
	return !grep { !PatroniCluster::program($_) } qw(haproxy pgbouncer openssl);
}

# Their files and logs belong to this cluster.  Nothing is started yet.
sub new
{
	my ($class, $cluster) = @_;
	my $directory = PatroniCluster::make_directory("$cluster->{base}/proxies");
	my $self = bless {
		cluster => $cluster,
		directory => $directory,
		members => PatroniCluster::make_directory("$directory/member's files"),
		port => { map { $_ => PatroniCluster::free_port() } qw(stats primary replicas api pgbouncer) },
	}, $class;

	PatroniCluster::make_certificate("$directory/api");
	PatroniCluster::spew("$directory/api.pem", join '', map { PatroniCluster::slurp("$directory/api.$_") } qw(crt key));
	return $self;
}

# --- HAProxy ---

# For a member's haproxy.instances.
sub haproxy_instance
{
	my ($self) = @_;

	return { host => '127.0.0.1', port => $self->{port}{api}, map { $_ => "$self->{directory}/api.pem" } qw(cacert certfile) };
}

# Start it with examples/haproxy.cfg, these nodes as its servers, and what $edit changes in $_.
sub start_haproxy
{
	my ($self, $nodes, $edit) = @_;
	my $servers = join '', map { "    server $_->{name} $_->{host}:$_->{port} check port $_->{rest_port}\n" } @$nodes;
	local $_ = PatroniCluster::slurp('examples/haproxy.cfg');

	s/# (stats socket .*) user haproxy/$1/;
	s/^# (listen api|    \w)/$1/mg;
	s{/etc/haproxy|/var/lib/haproxy}{$self->{directory}}g;
	s/^(global\n)/$1    log stdout format raw local0 notice\n/m;
	s/^(listen (\w+)\n(?:    mode http\n)?    bind )\*:\d+/${1}127.0.0.1:$self->{port}{$2}/mg;
	s/(?:^    server node.*\n)+/$servers/mg;
	$edit->() if $edit;
	PatroniCluster::spew("$self->{directory}/haproxy.cfg", $_);
	return $self->{cluster}->run_beside('haproxy', [ PatroniCluster::program('haproxy'), '-db', '-f', "$self->{directory}/haproxy.cfg" ]);
}

# The names of the servers of a backend that are up, sorted and separated by spaces.
sub servers_up
{
	my ($self, $backend) = @_;
	my $csv = HTTP::Tiny->new(timeout => 10)->get("http://127.0.0.1:$self->{port}{stats}/;csv")->{content};
	my @rows = map { [ split /,/ ] } grep { /^\Q$backend\E,(?!FRONTEND|BACKEND)/ } split /\n/, $csv;

	return join ' ', sort map { $_->[1] } grep { $_->[17] =~ /^UP/ } @rows;
}

# --- PgBouncer ---

# A member's section "pgbouncer" for these databases, with time limits for a busy machine.
sub pgbouncer_section
{
	my ($self, @databases) = @_;
	my %instance = (host => '127.0.0.1', port => $self->{port}{pgbouncer}, config_directory => $self->{members});

	return {
		username => 'patroni',
		password => $password,
		connect_timeout => 5,
		pause_timeout => 60,
		resume_timeout => 600,
		instances => { map { $_ => { %instance, database => $_ } } @databases },
	};
}

# The file that makes these databases lead to the database "postgres" of a node.
sub write_member_file
{
	my ($self, $node, @databases) = @_;

	PatroniCluster::spew("$self->{members}/$node->{name}.ini", join '', "%include $self->{directory}/pgbouncer.ini\n[databases]\n",
		map { "$_ = host=$node->{host} port=$node->{port} dbname=postgres\n" } @databases);
	return;
}

# Further arguments are lines for the section [pgbouncer].
sub start_pgbouncer
{
	my ($self, @lines) = @_;
	my $more = join "\n", @lines;

	PatroniCluster::spew("$self->{directory}/users.txt", qq("patroni" "$password"\n"writer" "write"\n));
	PatroniCluster::spew("$self->{directory}/pgbouncer.ini", <<"END_OF_TEXT");
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $self->{port}{pgbouncer}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = $self->{directory}/users.txt
admin_users = patroni
pool_mode = transaction
server_login_retry = 0.02
$more
END_OF_TEXT
	return $self->{cluster}->run_beside('pgbouncer', [ PatroniCluster::program('pgbouncer'), "$self->{directory}/pgbouncer.ini" ]);
}

# The output of a console command, or undef if it fails.
sub console
{
	my ($self, $command) = @_;
	local $ENV{PGPASSWORD} = $password;
	my ($status, $out) = PatroniCluster::run_command([ 'psql', '-XAtq', '-c', $command,
			"host=127.0.0.1 port=$self->{port}{pgbouncer} user=patroni dbname=pgbouncer connect_timeout=60" ]);

	return $status == 0 ? $out : undef;
}

# "PORT open" or "PORT paused": the server of a database and its state; "" if PgBouncer does not have it.
sub route
{
	my ($self, $database) = @_;
	my ($line) = grep { /^\Q$database\E\|/ } split /\n/, $self->console('SHOW DATABASES') // '';
	my @columns = split /\|/, $line // '';

	return @columns ? "$columns[2] " . ($columns[-2] ? 'paused' : 'open') : '';
}

# A client of a database of PgBouncer that waits for ever; other options are those of PatroniCluster's writer().
sub pgbouncer_writer
{
	my ($self, $database, %option) = @_;

	return $self->{cluster}->writer(nodes => [ { host => '127.0.0.1', port => $self->{port}{pgbouncer} } ], any => 1,
		patience_ms => 0, connect_ms => 60_000, user => "writer password=write dbname=$database", %option);
}

1;
