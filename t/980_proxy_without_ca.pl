# "proxy add" works without TLS and with the user's own certificates, and reports what is not protected.
# run as root

use strict;
use warnings;

use Life::External;
use Proxies;
use Test::More;

my $cluster = Life::External->new(kind => 'etcd3');
my $obstacle = $cluster->obstacle;

plan skip_all => $obstacle if $obstacle;
plan skip_all => 'HAProxy or PgBouncer is not installed' unless Proxies::are_installed();

my $proxy = $cluster->client;
my %add = (haproxy => 'patroni_ctl proxy add haproxy 10.0.0.50', pgbouncer => 'patroni_ctl proxy add pgbouncer 10.0.0.50 --databases postgres --roles shop');

sub query { my ($conninfo, $sql) = @_; return qq{psql -XAt 'user=shop password=secret dbname=postgres $conninfo' -c '$sql'}; }

# Add a proxy, and try the connection string that is printed.  Returns the messages and the script.
sub add
{
	my ($type, $options, $has_tls) = @_;
	my (undef, $script, $messages) = $cluster->try_on(1, "$add{$type} $options");
	my ($conninfo) = $messages =~ /^Clients connect with: (.*)/m or die "$messages\n";
	my $primary = $cluster->primary;

	$cluster->on($proxy, 'sh', input => $script);
	$cluster->soon("$type leads to the primary with $conninfo", qr/\A0 10.0.0.$primary\|$has_tls/, $proxy,
		'PGSSLROOTCERT=/etc/own/ca.crt ' . query($conninfo, 'SELECT inet_server_addr(), ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'));
	$cluster->soon('the next port leads to the standby', qr/\A0 t/, $proxy, query($conninfo =~ s/port=5000/port=5001/r, 'SELECT pg_is_in_recovery()')) if $type eq 'haproxy';
	return ($messages, $script);
}

$cluster->begin;
$cluster->{clients}->stop('writer');
$cluster->{clients}->drop_slot;
$cluster->sql($cluster->primary, q{CREATE USER shop PASSWORD 'secret'});
$cluster->on($proxy, 'cat > /etc/haproxy/local.cfg', input => "global\n setenv CONNECT_TIMEOUT 2s\n");
$cluster->on(1, 'patroni_ctl edit-config --force -s proxies.pgbouncer.connect_timeout=5');

# --- without TLS ---

my ($messages, $script) = add('haproxy', '', 'f');

like($messages, qr/Not protected: .* not encrypted.*\nNot protected: the health checks use HTTP,/, 'the command reports what is not protected');
unlike($messages, qr/renew-certificate/, 'and advises no command that needs the CA');
($messages) = add('pgbouncer', '', 'f');
like($messages, qr/between PgBouncer and PostgreSQL is not encrypted/, 'also for PgBouncer');
$cluster->soon('the members control both proxies', qr/\A0 .*problems: 0/s, 1, 'patroni_ctl check');

my $api = 'echo show info | openssl s_client -quiet -connect 10.0.0.50:9999';

like($cluster->run_on($proxy, $api), qr/\A(?!.*Uptime).*alert certificate required/s, 'the control port requires a certificate');
like($cluster->run_on($proxy, "$api -cert /etc/haproxy/patroni-proxy.pem"), qr/\A(?!.*Uptime).*alert/s, "and does not accept the proxy's own");
is(join(',', $cluster->on(1, 'patroni_ctl show-config') =~ /password: \W?(\w+)/g), 'sealed,sealed', 'the DCS has the passwords only encrypted');
$cluster->on(1, 'patroni_ctl rotate-password key --force');
$cluster->on(2, "$add{haproxy} > /dev/null");
like($cluster->run_on(1, 'patroni_ctl check'), qr/does not use the configuration of the last/, 'check reports a script that has not run');
$cluster->check_reports(1, 'proxy_not_configured');

my ($standby) = $cluster->standbys_of([ 1, 2 ]);

$cluster->switchover;
$cluster->soon('a new primary still announces itself', qr/told HAProxy .* is the primary/, $standby, 'journalctl -o cat');

# --- the user's certificates, which have an IP address but no name ---

$cluster->on($proxy, 'sh -e', input => <<'END_OF_TEXT');
mkdir /etc/own; cd /etc/own
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365'
$new -subj /CN=company -keyout ca.key -out ca.crt
for host in 1 2 50; do
	$new -subj /CN=server -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:10.0.0.$host -addext basicConstraints=CA:FALSE -keyout key -out crt
	cat crt key > $host.pem
done
cat ca.key >> ca.crt
chmod 600 *
END_OF_TEXT
for my $host (1, 2)
{
	my $pem = "/etc/own/$host.pem";

	$cluster->{hosts}->copy($proxy, '/etc/own', $host, '/etc');
	$cluster->on($host, "chown -R postgres /etc/own; ln -s $pem /etc/own/server.pem");
	$cluster->edit($host, sub {
		s{^restapi:.*\n\K}{  certfile: $pem\n  cafile: /etc/own/ca.crt\n  verify_client: required\n}m;
		$_ .= "ctl: {certfile: $pem}\n";
	});
}
$cluster->on(1, 'patroni_ctl edit-config --force -p ssl=on -p ssl_cert_file=/etc/own/server.pem -p ssl_key_file=/etc/own/server.pem');
$cluster->on($_, 'systemctl reload patroni_supervisor@main') for 1, 2;
$cluster->wait_for_sql($_, q{SELECT current_setting('ssl')::bool}) for 1, 2;
$cluster->soon('check reports that the health checks are outdated', qr/(?:changed between HTTP and HTTPS.*){2}/s, 1, 'patroni_ctl check');
like($cluster->run_on(1, $add{haproxy}), qr/\A1 (?!.*set -eu).*requires a client certificate.*--certificate/s, 'HAProxy is refused without the certificate that the REST API requires');
like($cluster->run_on(1, "$add{haproxy} --certificate 'a b'"), qr/\A1 (?!.*set -eu).*absolute path/s, 'and with an unusable path');
($messages, $script) = add('haproxy', '--certificate /etc/own/50.pem', 't');
like($messages, qr/\A(?!.*health checks).*sslmode=verify-ca/s, 'with it, clients and health checks verify the members');
is(scalar(() = $script =~ /BEGIN PRIVATE KEY/g), 1, "a key in the CA's file is not copied");
like($cluster->run_on($proxy, 'sh', input => $cluster->on(1, "$add{pgbouncer} --certificate /etc/own/50.pem")), qr/\A1 .*postgres cannot read a private key/,
	'the script reports a certificate that PgBouncer cannot read');
$cluster->on($proxy, 'chown postgres /etc/own/50.pem');
add('pgbouncer', '', 't');
like($cluster->on($proxy, 'cat /etc/pgbouncer/pgbouncer.ini'), qr/^server_tls_sslmode = verify-full/m, 'PgBouncer verifies the members');
$cluster->soon('the members control both proxies', qr/\A0 .*problems: 0/s, 1, 'patroni_ctl check');

# --- a standby with a wrong certificate ---

($standby) = $cluster->standbys_of([ 1, 2 ]);
$cluster->on($standby, 'ln -sf 50.pem /etc/own/server.pem');
$cluster->sql($standby, 'SELECT pg_reload_conf()');
$cluster->soon('an update warns, and does not lower the verification', qr/^sslmode=verify-full .*cannot connect to member "10.0.0.$standby"/ms, 1, $add{pgbouncer});
$cluster->on(1, 'patroni_ctl proxy remove pgbouncer 10.0.0.50');
($messages) = add('pgbouncer', '', 't');
like($messages, qr/PgBouncer cannot verify the members/, 'a new PgBouncer only encrypts');

done_testing();
