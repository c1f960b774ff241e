# BenchHostsPatroni: Debian's Patroni and etcd on the hosts of BenchHosts, with synchronous replication and TLS.
# The timeouts are Patroni's defaults, and the application's host runs the haproxy.cfg of Patroni's package.

package BenchHostsPatroni;

use strict;
use warnings;

use parent 'BenchHosts';

use JSON::PP ();
use PatroniCluster;

use constant { HAPROXY_EXAMPLE => '/usr/share/doc/patroni/examples/haproxy.cfg', KEY => '/var/lib/postgresql/server.key' };

my @addresses = map { "10.0.0.$_" } BenchHosts::NODES;

sub version { return 'Patroni ' . BenchPools::package_version('patroni'); }
sub ctl { return 'patronictl -c /etc/patroni/config.yml'; }
sub cluster_url { return 'http://10.0.0.1:8008/cluster'; }
sub period_s { return 10; }

# HAProxy must have found the primary too.
sub is_ready
{
	my ($self, $seen, $primary) = @_;

	$$seen = $self->hosts->on(BenchHosts::APPLICATION, q{curl -s 'http://localhost:7000/;csv'});
	return join(' ', $$seen =~ /^\w+,10\.0\.0\.(\d),.*?,UP/mg) eq $primary;
}

sub configuration
{
	my ($address) = @_;
	my %login = (password => BenchHosts::PASSWORD, sslmode => 'verify-full', sslrootcert => BenchHosts::CA);

	return JSON::PP::encode_json({
		scope => 'demo',
		name => $address,
		restapi => { listen => "$address:8008", connect_address => "$address:8008" },
		etcd3 => { hosts => [ map { "$_:2379" } @addresses ] },
		bootstrap => {
			dcs => { synchronous_mode => JSON::PP::true, postgresql => { use_pg_rewind => JSON::PP::true } },
			initdb => [ { encoding => 'UTF8' }, 'data-checksums' ],
		},
		postgresql => {
			listen => "$address:5432",
			connect_address => "$address:5432",
			bin_dir => '/usr/lib/postgresql/' . Hosts::major() . '/bin',
			data_dir => '/var/lib/postgresql/demo',
			authentication => { superuser => { username => 'postgres', %login }, replication => { username => 'replicator', %login } },
			parameters => { ssl => 'on', ssl_cert_file => BenchHosts::CA, ssl_key_file => KEY },
			pg_hba => [ 'local all all peer', 'hostssl all,replication all samenet scram-sha-256' ],
		},
	});
}

sub start_node
{
	my ($self, $host) = @_;
	my $peers = join ',', map { "$_=http://$_:2380" } @addresses;
	my $url = "http://10.0.0.$host";

	$self->hosts->on($host, 'cat > /etc/patroni/config.yml', input => configuration("10.0.0.$host"));
	$self->hosts->on($host, 'cat > /etc/default/etcd', input => <<"END_OF_TEXT");
ETCD_NAME=10.0.0.$host
ETCD_INITIAL_CLUSTER=$peers
ETCD_LISTEN_PEER_URLS=$url:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=$url:2380
ETCD_LISTEN_CLIENT_URLS=$url:2379
ETCD_ADVERTISE_CLIENT_URLS=$url:2379
END_OF_TEXT
	return $self->hosts->on($host, "chown postgres ${\KEY} && install -d -o etcd /var/lib/etcd && systemctl enable --now --no-block etcd patroni");
}

sub up
{
	my ($self) = @_;
	my $hosts = $self->hosts;
	my $names = join ',IP:', 'DNS:localhost', @addresses;
	my $haproxy = PatroniCluster::slurp(HAPROXY_EXAMPLE) =~ s/^ *server .*\n//mgr or die 'could not read ' . HAPROXY_EXAMPLE . "\n";

	$hosts->boot($_) for BenchHosts::NODES, BenchHosts::APPLICATION;
	$hosts->on(1, 'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=demo'
		  . " -addext subjectAltName=$names -keyout ${\KEY} -out ${\BenchHosts::CA}");
	$hosts->copy(1, BenchHosts::CA, $_, '/etc/patroni_bgw') for 2, 3, BenchHosts::APPLICATION;
	$hosts->copy(1, KEY, $_, '/var/lib/postgresql') for 2, 3;
	$self->start_node($_) for BenchHosts::NODES;
	$haproxy .= "    server $_ $_:5432 maxconn 100 check port 8008\n" for @addresses;
	return $hosts->on(BenchHosts::APPLICATION, 'cat > /etc/haproxy/haproxy.cfg && systemctl start haproxy', input => $haproxy);
}

# The strings that patroni_bgw prints for a local HAProxy.
sub connection
{
	my ($self, $driver) = @_;
	my @parameters = ('user=app', 'sslmode=verify-full', 'sslrootcert=' . BenchHosts::CA);

	return ($driver eq 'jdbc' ? 'jdbc:postgresql://localhost:5000/app?' . join('&', @parameters) : "host=localhost port=5000 dbname=app @parameters", '');
}

1;
