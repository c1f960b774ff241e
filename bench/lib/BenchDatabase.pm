# BenchDatabase: data directories that are built once and copied for each cluster, and the idle
# sessions of the large size.

package BenchDatabase;

use strict;
use warnings;

use BenchCache;
use IO::Socket::INET;
use PatroniCluster;

use constant { SCALE => 100, TABLES => 20_000, SESSIONS => 800, IDLE_SECONDS => 5 };

# A smoke test has a fiftieth of each amount.
sub amount { my ($cluster, $full) = @_; return $cluster->{bench}{smoke} ? $full / 50 : $full; }

sub run
{
	my (@command) = @_;
	my ($status, $out, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), @command ], timeout => 1800);

	die "@command: status $status: $err\n" if $status != 0;
	return $out;
}

# It is built inside the cluster's directory, where an interrupted build is cleaned up.
sub build
{
	my ($cluster, $template) = @_;
	my $data = "$cluster->{base}/template";
	my @server = ('-h', $cluster->{sockets}, qw(-U postgres));
	my @psql = (qw(psql -Xq), @server, '-c');
	my $login = "LOGIN PASSWORD '$cluster->{password}'";

	run(qw(initdb -k -N -A trust -U postgres -E UTF8 --locale=C), $data);
	run('pg_ctl', '-D', $data, '-l', "$data.log", '-o',
		"-F -h '' -k $cluster->{sockets} -c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=80MB", 'start');
	run(@psql, "ALTER ROLE postgres $login; CREATE ROLE replicator REPLICATION $login; CREATE ROLE rewinder SUPERUSER $login");
	if ($cluster->{bench}{is_large})
	{
		run(qw(pgbench -i -q -s), amount($cluster, SCALE), @server);
		run(@psql, 'DO $$ BEGIN FOR i IN 1 .. ' . amount($cluster, TABLES)
			  . q{ LOOP EXECUTE format('CREATE TABLE t%s AS SELECT 1 AS id', i); COMMIT; END LOOP; END $$});
		run(@psql, 'VACUUM ANALYZE pg_class, pg_attribute, pg_type, pg_depend');
	}
	# a standby cannot start from a checkpoint that was written with wal_level = minimal
	run('pg_ctl', '-D', $data, '-l', "$data.log", '-o', "-F -h '' -k $cluster->{sockets}", 'restart');
	run('pg_ctl', '-D', $data, 'stop');
	run('rm', '-rf', "$template.new");
	run('mv', $data, "$template.new");
	run('mv', "$template.new", $template);
	return;
}

# The directory from which the members of this cluster are copied.
sub template
{
	my ($cluster) = @_;
	my ($version) = run(qw(postgres --version)) =~ /([\d.]+)/;
	my $name = $cluster->{bench}{is_large} ? 'scale-' . amount($cluster, SCALE) : 'empty';
	my $template = PatroniCluster::make_directory(BenchCache::directory() . '/templates') . "/$name-$version";

	build($cluster, $template) unless -d $template;
	return $template;
}

# Give all members the same data; all but the first become standbys.
sub install
{
	my ($cluster) = @_;
	my $template = template($cluster);
	my (undef, @standbys) = $cluster->nodes;

	run('cp', '-a', $template, $_->{data_directory}) for $cluster->nodes;
	PatroniCluster::spew("$_->{data_directory}/standby.signal", '') for @standbys;
	run('sync', '-f', $cluster->{base});
	return;
}

# Returns the sockets of SESSIONS sessions that have logged in ("Message Formats" in PostgreSQL's manual).
sub open_idle_sessions
{
	my ($node) = @_;
	my $startup = pack 'N(Z*)*', 3 << 16, user => 'writer', database => 'postgres', '';
	my @sockets;

	for (1 .. amount($node->{cluster}, SESSIONS))
	{
		my $socket = IO::Socket::INET->new("$node->{host}:$node->{port}") or die "could not connect to $node->{name}: $!\n";
		my $response = '';

		syswrite $socket, pack('N', 4 + length $startup) . $startup;
		while ($response !~ /Z\0\0\0\x05I\z/)
		{
			sysread $socket, $response, 4096, length $response or die "$node->{name} refused an idle session\n";
		}
		push @sockets, $socket;
	}
	return @sockets;
}

1;
