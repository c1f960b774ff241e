# Proxies that know one of two sites are reported, and follow a site change after "proxy add" in both sites.
# run as root

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Proxies;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the proxies need hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'HAProxy or PgBouncer is not installed' unless Proxies::are_installed();

my $hosts = Hosts->new(pause_s => 1);
my ($north, $south, $proxy) = (1, 2, 3);    # the proxy's host is also the witness's third place
my %port = (haproxy => 5000, pgbouncer => 6432);
my $psql = 'PGPASSWORD=secret psql -XAtq -v ON_ERROR_STOP=1 "host=10.0.0.3 user=app connect_timeout=15 sslmode=verify-full sslrootcert=main.ca.crt"';
my $sites = '/etc/patroni_bgw/sites';

# Returns the command for the other site.
sub add_proxy
{
	my ($host, $command) = @_;

	return $hosts->add_proxy($host, $command, $proxy) =~ /^    (patroni_ctl proxy add .*) \| ssh 10.0.0.$proxy sh$/m ? $1 : '';
}

sub install
{
	my ($files, $host) = @_;

	$hosts->on($host, 'rm -rf copy; mkdir copy');
	$hosts->copy($north, "$sites/$files", $host, '/root/copy');
	return $hosts->on($host, 'cp copy/* /etc/patroni_bgw');
}

sub renew
{
	my ($host) = @_;

	$hosts->soon("node $host has the proxies", qr/^0/, $host, 'grep -q haproxy /var/lib/postgresql/*/demo.patroni-config');
	return $hosts->on($host, 'patroni_ctl renew-certificate');
}

sub lead_to
{
	my ($when, $host) = @_;

	$hosts->soon("$when: $_ leads to node $host", qr/^0 10.0.0.$host/, $proxy, "$psql -p $port{$_} -c 'INSERT INTO t DEFAULT VALUES RETURNING inet_server_addr()'")
	  for sort keys %port;
	return;
}

$hosts->boot($_) for $north, $south, $proxy;
$hosts->on($north, 'patroni_ctl setup --secure --scope demo --members 10.0.0.1 --clients 10.0.0.0/26 --force');
$hosts->copy($north, '/etc/patroni_bgw/main.ca.crt', $proxy, '/root');
$hosts->soon('the first site is initialized', qr/ttl:.*\tLeader\trunning/s, $north, 'patroni_ctl show-config; patroni_ctl list -f tsv');
# time limits for a busy machine
$hosts->on($north, 'patroni_ctl edit-config --force -s ttl=40 -s loop_wait=1 -s retry_timeout=15 -s heartbeat_timeout=15s');
$hosts->on($north, 'cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1',
	input => "CREATE USER app PASSWORD 'secret'; CREATE DATABASE app OWNER app;\n\\c app\nSET ROLE app; CREATE TABLE t ();");
$hosts->on($proxy, 'cat > /etc/haproxy/local.cfg', input => "global\n setenv CONNECT_TIMEOUT 2s\n");
is(add_proxy($north, "patroni_ctl proxy add $_"), '', 'one site needs one command') for 'haproxy 10.0.0.3 --max-lag 20MB', 'pgbouncer 10.0.0.3 --databases app';
renew($north);
lead_to('one site', $north);

# --- a second site ---

$hosts->on($north, 'patroni_ctl setup --site north --second-site south --automatic-site-failover --members 10.0.0.2 --witness-dcs 10.0.0.1,10.0.0.2,10.0.0.3');
for my $host ($north, $south, $proxy)
{
	install('witness.yml', $host);
	$hosts->on($host, 'patroni_ctl setup --witness --force /etc/patroni_bgw/witness.yml');
}
$hosts->soon('the witness is up', qr/^0 .*leader/s, $north, 'patroni_ctl -c /etc/patroni_bgw/witness.yml store');
install('north/main.yml', $north);
$hosts->on($north, 'patroni_ctl reload demo --force');
install('south/*', $south);
$hosts->on($south, 'patroni_ctl setup --force');
$hosts->soon('the second site streams', qr/south +\| standby +\| streaming/, $north, 'patroni_ctl list');
$hosts->soon("check reports that $_ knows one site", qr/^1 .*$_ on 10.0.0.3 does not have the address of member "10.0.0.2" of the other site/s, $north, 'patroni_ctl check')
  for sort keys %port;
$hosts->soon("so does the member that reads HAProxy's servers", qr/^1 .*has no member of the other site/s, $north, 'patroni_ctl check');
$hosts->check_reports($north, 'proxy_problem');
$hosts->soon('the second site reports that it lacks them', qr/^1 .*the number of proxies is "0" in site "south", but "2"/s, $south, 'patroni_ctl check');

add_proxy($south, add_proxy($north, "patroni_ctl proxy add $_ 10.0.0.3")) for sort keys %port;
renew($south);
like($hosts->on($south, 'patroni_ctl show-config'), qr/max_lag: 20971520/, 'the printed command repeats the options');
$hosts->soon("check finds no fault of a proxy on node $_", qr/^(?!.*(?:prox|pgbouncer)).*Members: /is, $_, 'patroni_ctl check') for $north, $south;
lead_to('two sites', $north);

$hosts->on($north, 'patroni_ctl site-switchover --target-site south --force');
lead_to('after a site switchover', $south);
$hosts->soon('the read port falls back to that primary', qr/^0 10.0.0.$south/, $proxy, "$psql -p 5001 -c 'SELECT inet_server_addr()'");
$hosts->soon('the first site streams', qr/north +\| standby +\| streaming/, $south, 'patroni_ctl list');
$hosts->on($south, 'patroni_ctl site-switchover --target-site north --force');
lead_to('after a second one', $north);

done_testing();
