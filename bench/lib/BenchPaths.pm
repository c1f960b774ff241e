# BenchPaths: other ways to the leader than libpq's list of hosts: HAProxy, which
# asks the product's health check, and PgBouncer.
#
# patroni_bgw tells both of a new primary, as docs/connecting.md describes.  For
# another product with a health check, PgBouncer has a section of HAProxy behind it.

package BenchPaths;

use strict;
use warnings;

use PatroniCluster;

# Which of their packages are missing, for a line that says so.
sub missing
{
	return grep { !PatroniCluster::program($_) } qw(haproxy pgbouncer);
}

# Choose what is installed: {paths} of the cluster gets name => [host, port].  That is
# before anything is started, so that members can be told where PgBouncer will be.
sub choose
{
	my ($cluster) = @_;
	my %missing = map { $_ => 1 } missing();

	return if !defined $cluster->health_path || $missing{haproxy};
	# we are the router of the members' networks, where 127.0.0.1 is their own
	my $host = $cluster->{is_namespaced} ? "$cluster->{subnet}.0.1" : '127.0.0.1';

	$cluster->{paths}{haproxy} = [ '127.0.0.1', PatroniCluster::free_port() ];
	$cluster->{runtime_api} = [ $host, PatroniCluster::free_port() ];
	return if $missing{pgbouncer};
	$cluster->{paths}{pgbouncer} = [ $host, PatroniCluster::free_port() ];
	$cluster->{pgbouncer_server} = [ '127.0.0.1', PatroniCluster::free_port() ] unless $cluster->tells_proxies;
}

# The sections of a member's configuration that name the proxies.
sub member_sections
{
	my ($cluster) = @_;
	my ($api, $path) = ($cluster->{runtime_api}, $cluster->{paths}{pgbouncer});
	my %sections;

	$sections{haproxy} = { instances => { bench => { host => $api->[0], port => $api->[1], backend => 'clients' } } } if $api;
	$sections{pgbouncer} = {
		username => 'patroni',
		password => $cluster->{password},
		instances => { bench => { host => $path->[0], port => $path->[1], database => $cluster->{database},
				config_directory => "$cluster->{base}/pgbouncer" } },
	} if $path;
	return %sections;
}

# They may be there before the members are.
sub start
{
	my ($cluster) = @_;

	start_haproxy($cluster) if $cluster->{paths}{haproxy};
	start_pgbouncer($cluster) if $cluster->{paths}{pgbouncer};
}

# A way through HAProxy to the server whose health check says that it leads.
sub section
{
	my ($cluster, $name, $address, $retries, $defaults) = @_;
	my $path = $cluster->health_path;
	my $servers = join '', map { "\tserver $_->{name} $_->{host}:$_->{port} check port $_->{rest_port}\n" } $cluster->nodes;

	return <<"END_OF_TEXT";
listen $name
	bind $address->[0]:$address->[1]
	option httpchk OPTIONS $path
	http-check expect status 200
	retries $retries
	default-server maxconn 100 $defaults
$servers
END_OF_TEXT
}

# Both sections are those of docs/connecting.md.
sub start_haproxy
{
	my ($cluster) = @_;
	my $sections = section($cluster, 'clients', $cluster->{paths}{haproxy}, 0,
		'inter 1s fall 2 rise 1 on-marked-down shutdown-sessions');

	$sections .= section($cluster, 'pgbouncer', $cluster->{pgbouncer_server}, 0, 'inter 100ms fall 1 rise 1')
	  if $cluster->{pgbouncer_server};
	PatroniCluster::spew("$cluster->{base}/haproxy.cfg", <<"END_OF_TEXT");
global
	maxconn 200
	stats socket ipv4\@$cluster->{runtime_api}[0]:$cluster->{runtime_api}[1] level admin
defaults
	mode tcp
	timeout client 30m
	timeout connect 1s
	timeout server 30m
	timeout check 1s
$sections
END_OF_TEXT
	$cluster->run_beside('haproxy', [ PatroniCluster::program('haproxy'), '-db', '-f', "$cluster->{base}/haproxy.cfg" ]);
}

# In transaction mode, as applications that want to feel nothing use it.
sub start_pgbouncer
{
	my ($cluster) = @_;

	$cluster->run_pgbouncer('pgbouncer', listen => $cluster->{paths}{pgbouncer}, server => $cluster->{pgbouncer_server},
		database => $cluster->{database}, users => { map { $_ => $cluster->{password} } qw(patroni writer) });
}

1;
