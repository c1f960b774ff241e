# Servers that are created and run with PostgreSQL's own programs, on a node of a PatroniCluster.

package PlainServer;

use strict;
use warnings;

use Exporter qw(import);
use PatroniCluster;

our @EXPORT_OK = qw(pg_program pg_ctl init_plain append_to start_time);

# Run a program of PostgreSQL on the node, as the server's user.  Its exit status, and dies unless that is wanted.
sub pg_program
{
	my ($node, $name, @words) = @_;
	my ($status, $out, $err) = PatroniCluster::run_command(
		[ $node->{cluster}->in_namespace($node->{name}), PatroniCluster::as_user(), "$ENV{PG_BINDIR}/$name", @words ], timeout => 240);

	die "$name @words: $out $err" if $status != 0 && !defined wantarray;
	return $status;
}

# The server writes to the node's log.
sub pg_ctl
{
	my ($node, @words) = @_;
	my $environment = PatroniCluster::Node::environment();
	local @ENV{ keys %$environment } = values %$environment;

	return pg_program($node, 'pg_ctl', '-D', $node->{data_directory}, '-t', 200, '-l', "$node->{log}.plain", @words);
}

sub append_to
{
	my ($node, $name, $text) = @_;
	my $path = "$node->{data_directory}/$name";

	return PatroniCluster::spew($path, PatroniCluster::slurp($path) . $text);
}

# initdb and pg_ctl start, with the library preloaded.
sub init_plain
{
	my ($node) = @_;

	pg_program($node, qw(initdb --no-sync --data-checksums -A trust -U postgres -D), $node->{data_directory});
	append_to($node, 'postgresql.conf', <<~"END");
		shared_preload_libraries = 'patroni_bgw'
		listen_addresses = '@{[ $node->{cluster}{is_namespaced} ? '*' : $node->{host} ]}'
		port = $node->{port}
		unix_socket_directories = '$node->{cluster}{sockets}'
		dynamic_shared_memory_type = mmap
		shared_buffers = 16MB
		max_connections = 40
		fsync = off
		END
	pg_ctl($node, 'start');
	$node->sql('CREATE EXTENSION patroni_bgw');
	return;
}

sub start_time { my ($node) = @_; return $node->sql('SELECT pg_postmaster_start_time()'); }

1;
