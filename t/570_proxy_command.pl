# The proxy recipes of docs/connecting.md work as written, on a cluster from "setup" and with Debian's units.
# run as root

use strict;
use warnings;

use Hosts;
use ManualPage;
use PatroniCluster;
use Proxies;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the procedures of the manual need hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'HAProxy or PgBouncer is not installed' unless Proxies::are_installed();

my $page = ManualPage->new('docs/connecting.md', Hosts::major());
my $hosts = Hosts->new;
my @nodes = (1, 2, 3);
my $proxy = 21;
my %psql = map { $_ => 'PGPASSWORD=secret ' . $page->fetch($_, 'psql') . ' -XAtq -v ON_ERROR_STOP=1' } qw(PgBouncer HAProxy);

sub script_of { my ($heading) = @_; return $hosts->on(1, $page->fetch($heading, 'patroni_ctl proxy') =~ s/ \| ssh 10.0.0.$proxy sh$//r); }
sub settle { my ($what) = @_; return $hosts->soon($what, qr/^0 .*Members: 3, problems: 0/s, 1, 'patroni_ctl check || { sleep 1; false; }'); }

sub leads_to
{
	my ($heading, $host) = @_;

	return $hosts->soon("$heading leads to the primary with TLS on both sides", qr/^0 10.0.0.$host\|t\|f/, $proxy, $psql{$heading},
		input => 'SELECT inet_server_addr(), ssl, pg_is_in_recovery() FROM pg_stat_ssl WHERE pid = pg_backend_pid()');
}

sub leader_except
{
	my ($old) = @_;
	my ($host) = grep { $_ != $old } @nodes;

	return $hosts->wait_for('there is a leader', sub { $hosts->run_on($host, 'sleep 0.5; patroni_ctl list -f tsv') =~ /\.([^$old])\tLeader\trunning/ && $1 });
}

$hosts->boot($_) for @nodes, $proxy;
$hosts->on(1, 'patroni_ctl setup --secure --scope demo --members 10.0.0.1,10.0.0.2,10.0.0.3 --clients 10.0.0.0/24 --force');
for my $host (2, 3)
{
	$hosts->copy(1, '/etc/patroni_bgw/main.*', $host, '/etc/patroni_bgw');
	$hosts->on($host, 'patroni_ctl setup --force');
}
$hosts->copy(1, '/etc/patroni_bgw/main.ca.crt', $proxy, '/root');
$hosts->soon('the cluster is initialized', qr/^ttl:/m, 1, 'sleep 1; patroni_ctl show-config');
# time limits for a busy machine
$hosts->configure('ttl=30', 'retry_timeout=10', 'heartbeat_timeout=10s', map { "proxies.pgbouncer.$_" } qw(connect_timeout=5 pause_timeout=60 resume_timeout=600));
settle('the cluster is healthy');

my $leader = leader_except(0);
my $odd_role = 'a "b" $(c)';

$hosts->on($leader, 'cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1',
	input => q{CREATE USER app PASSWORD 'secret'; CREATE USER "a ""b"" $(c)" PASSWORD 'odd'; CREATE USER bare; CREATE DATABASE app OWNER app; CREATE DATABASE b OWNER app;});

# --- bad input ---

my $config = $hosts->on(1, 'patroni_ctl show-config');
my %refusal = (
	'add pgbouncer 10.0.0.21' => 'needs --databases',
	'add pgbouncer 10.0.0.21 --databases app,typo' => 'database "typo" does not exist',
	'add pgbouncer 10.0.0.21 --databases postgres' => 'role "postgres" is a superuser',
	'add pgbouncer 10.0.0.21 --databases app --roles bare' => 'has no SCRAM password',
	'add pgbouncer 10.0.0.21 --databases app,app' => 'the same PgBouncer and database',
	'add pgbouncer 10.0.0.21 --databases "a b"' => 'cannot be used',
	'add haproxy 10.0.0.21:5000' => 'not an IP address or a host name',
	'add haproxy 10.0.0.21 --port 9998' => 'runtime API',
	'add haproxy 10.0.0.21 --virtual-ip 10.0.0.100/24' => 'is not an IP address',
	'add haproxy 10.0.0.21 --virtual-ip 10.0.0.2' => 'is the address of a host',
	'add haproxy 10.0.0.21 --virtual-ip 10.0.0.100 --local' => 'cannot have a virtual IP',
	'add haproxy 10.0.0.21 --clients 10.0.0.0/33' => '--clients takes networks',
	'add haproxy 10.0.0.21 --pool-mode session' => 'is for add pgbouncer',
	'add haproxy 10.0.0.21 --max-lag 5s' => 'takes a size',
	'add haproxy 10.0.0.21 --max-lag 16' => 'takes a size',
	'add haproxy 10.0.0.21 --max-lag=-1' => 'takes a size',
	'add pgbouncer 10.0.0.21 --databases app --max-lag 1MB' => 'is for add haproxy',
	'add pgpool 10.0.0.21' => 'TYPE is pgbouncer or haproxy',
	'remove haproxy 10.0.0.21' => 'has no haproxy',
);

like($hosts->run_on(1, "patroni_ctl proxy $_"), qr/^[12] (?!.*set -eu).*\Q$refusal{$_}/s, "refused, without a script: $_") for sort keys %refusal;
is($hosts->on(1, 'patroni_ctl show-config'), $config, 'that has changed nothing');

# --- PgBouncer ---

my $script = script_of('PgBouncer');

$hosts->on($proxy, 'systemctl start pgbouncer haproxy');
like($hosts->run_on($proxy, 'sh; ls /etc/pgbouncer/patroni*', input => $script =~ s/systemctl --quiet enable.*//sr), qr/No such file/, 'a truncated script does nothing');

my $output = $hosts->on($proxy, 'sh 2>&1', input => $script);
my $prepared = q{echo 'SELECT 1' > query; for run in 1 2; do PGPASSWORD=secret pgbench -n -M prepared -t 2 -f query -h 10.0.0.21 -p 6432 -U app app; done};

leads_to('PgBouncer', $leader);
like($hosts->run_on($proxy, $prepared), $output =~ /Warning: .*prepared statements/ ? qr/already exists/ : qr/^0 (?!.*ERROR)/s,
	'prepared statements work unless the script warns');
like($hosts->run_on($proxy, 'ip address add 10.0.1.21/32 dev eth0; ' . $psql{PgBouncer} =~ s/port=/hostaddr=10.0.1.21 port=/r, input => ''),
	qr/login rejected|no authentication method/, 'it rejects a client that pg_hba does not admit');
like($hosts->run_on($proxy, $psql{PgBouncer} =~ s/verify-full/disable/r, input => ''), qr/SSL required/, 'it requires TLS');

my ($password) = $script =~ /^"patroni_console" "(\w+)"/m or die "the script has no console password\n";

unlike($hosts->on(1, 'patroni_ctl show-config; journalctl'), qr/$password/, 'its password is neither in the DCS nor in the log');
is(index($script, $hosts->on(1, $_)), -1, "the proxy host does not get the output of: $_")
  for 'sed -n 3p /etc/patroni_bgw/main.ca.key', map { "patroni_ctl show-password $_" } qw(superuser replication restapi dcs);
is($hosts->on($proxy, 'find /etc/pgbouncer -name "patroni*" -perm /077'), '', 'only PgBouncer can read its secrets');

# --- HAProxy ---

$script = script_of('HAProxy');
$hosts->on($proxy, 'echo "# in use" >> /etc/haproxy/haproxy.cfg');
like($hosts->run_on($proxy, 'sh', input => $script), qr/^1 .*was not written for this cluster/, "an administrator's configuration is not replaced");
like($hosts->run_on($proxy, q{cd /etc/haproxy; rm haproxy.cfg; printf 'global\n maxconn 50\n' > local.cfg; sh}, input => $script),
	qr/^0 .*Warning: when the global maxconn is reached/s, 'a global maxconn causes a warning');
$hosts->on($proxy, 'sed -i /global/d /etc/haproxy/local.cfg; sh', input => $script);
for my $host (@nodes)
{
	$hosts->soon("node $host has the new configuration", qr/^0/, $host, 'grep -q haproxy /var/lib/postgresql/*/demo.patroni-config');
	$hosts->on($host, $page->fetch('A pair of HAProxy hosts', 'patroni_ctl renew'));
}
leads_to('HAProxy', $leader);
$hosts->soon('the next port leads to a standby', qr/^0 t/, $proxy, $psql{HAProxy} =~ s/5000/5001/r, input => 'SELECT pg_is_in_recovery()');
settle('all members can control both proxies');
like($hosts->on(2, 'patroni_ctl proxy list -f tsv'), qr/^pgbouncer1\tpgbouncer\t10.0.0.21\t6432\t[\d-]{10}$/m, 'any node lists them');
like($hosts->on(2, 'patroni_ctl proxy list'), qr{pgbouncer1 .* 10.0.0.0/24,.*\| app }, 'with their networks and databases');

# --- updates that fail ---

$hosts->on($proxy, 'echo "pool_sise = 7" >> /etc/pgbouncer/local.ini; systemctl reload pgbouncer');
$hosts->soon('check reports an error in local.ini', qr/^1 .*loaded only a part of its configuration/s, 1, 'patroni_ctl check');
leads_to('PgBouncer', $leader);
like($hosts->run_on(1, 'patroni_ctl proxy add pgbouncer 10.0.0.21 --databases b > /dev/null'), qr/^0 .*no longer serves "app".* --databases app,b /s,
	'dropping a database causes a warning');
$script = script_of('PgBouncer');
like($hosts->run_on($proxy, 'sh', input => $script), qr/^1 .*local.ini is invalid.*pool_sise/s, 'the script reports the error in local.ini');
$hosts->on($proxy, 'cd /etc/pgbouncer; sed -i /pool_sise/d local.ini; mount -t tmpfs -o size=4k full members; echo > members/filler');
like($hosts->run_on($proxy, 'sh', input => $script), qr{^1 .*could not write file /etc/pgbouncer/members/.*Repeat}s, 'and a full disk');
$hosts->on($proxy, 'umount /etc/pgbouncer/members; systemctl reload pgbouncer');
like($hosts->run_on($proxy, 'sh', input => $hosts->on(1, 'patroni_ctl proxy add haproxy 10.0.0.21 --port 6432')),
	qr/^1  Error: haproxy has not loaded the new configuration/, 'and a port that is in use');
$hosts->on($proxy, 'systemctl restart haproxy');
leads_to('HAProxy', $leader);
$output = $hosts->run_on(1, 'patroni_ctl check');
like($output, qr/^1 .*$_ on 10.0.0.21 does not use the configuration of the last/s, "check reports the old configuration of $_") for qw(pgbouncer haproxy);
$hosts->on($proxy, 'sh', input => $_) for $script, $hosts->on(1, 'patroni_ctl proxy add haproxy 10.0.0.21 --port 5000');
settle('repeating the commands repairs both');

# --- an update and a switchover under writes ---

my $serial = 'openssl s_client -connect 10.0.0.21:6432 -starttls postgres < /dev/null 2> /dev/null | openssl x509 -noout -serial';
my $old_serial = $hosts->on($proxy, $serial);

$hosts->on($proxy, $psql{PgBouncer}, input => 'CREATE TABLE t (i int)');
$hosts->on($proxy, 'echo "default_pool_size = 7" >> /etc/pgbouncer/local.ini');
$hosts->on($proxy, "(until [ -e stop ]; do echo 'INSERT INTO t VALUES (1) RETURNING i;'; sleep 0.2; done | $psql{PgBouncer}; echo exit \$?) > written 2>&1 &");
$hosts->soon('a client writes', qr/^0 1/, $proxy, 'cat written');
$hosts->on($proxy, 'sh', input => $hosts->on(2, "patroni_ctl proxy add pgbouncer 10.0.0.21 --roles 'app,$odd_role'"));
$hosts->soon('an update replaces the certificate', qr/^0 (?!$old_serial)serial/, $proxy, $serial);
like($hosts->run_on($proxy, $psql{PgBouncer} =~ s/secret/odd/r =~ s/ user=app//r . " -U '$odd_role'", input => 'SELECT user'), qr/^0 \Q$odd_role/, 'adds a role');
like($hosts->run_on($proxy, $psql{PgBouncer} =~ s/secret/$password/r =~ s/app user=app/pgbouncer user=patroni_console/r, input => 'SHOW CONFIG'),
	qr/^default_pool_size\|7\|/m, 'and keeps the password and the local settings');
$leader = $leader % 3 + 1;
$hosts->on(1, "patroni_ctl switchover --force --candidate 10.0.0.$leader");
leads_to($_, $leader) for qw(PgBouncer HAProxy);
$hosts->soon('the client ends', qr/exit/, $proxy, 'touch stop; cat written');
is($hosts->on($proxy, 'grep -vx 1 written'), 'exit 0', 'it has seen no error');
settle('the cluster is healthy again');

# --- a frozen PgBouncer ---

$hosts->on($proxy, "$psql{HAProxy} -c 'CREATE TABLE times (at timestamptz)'; systemctl kill -s STOP pgbouncer");
$hosts->on($leader, q{cd /; echo 'INSERT INTO times VALUES (now()) \watch 0.2' | runuser -u postgres -- psql -Xq app > /dev/null 2>&1 &});
$hosts->on(1, 'patroni_ctl switchover --force --candidate 10.0.0.' . ($leader % 3 + 1));

my ($gave_up) = $hosts->on($leader, 'journalctl -o cat') =~ /^(\S+ \S+ \S+) .*continuing without PgBouncer/m;

$hosts->on($proxy, 'systemctl kill -s CONT pgbouncer');
$leader = $leader % 3 + 1;
leads_to($_, $leader) for qw(PgBouncer HAProxy);
is($hosts->on($proxy, $psql{HAProxy}, input => "SELECT max(at) > timestamptz '$gave_up' - interval '4 s' FROM times"), 't',
	'the primary accepts writes during the connect_timeout of a frozen PgBouncer');
settle('the cluster is healthy with both proxies');

# --- session pooling ---

unlike($hosts->on($proxy, 'sh 2>&1', input => $hosts->on(1, 'patroni_ctl proxy add pgbouncer 10.0.0.21 --pool-mode session')), qr/Warning/,
	'session pooling needs no warning');
like($hosts->run_on($proxy, $prepared), qr/^0 (?!.*ERROR)/s, 'prepared statements work with it');
$hosts->on($proxy, "echo 'SELECT 1 \\watch 1' | $psql{PgBouncer} > session 2>&1 &");
$hosts->soon('a session is open', qr/^0 1/, $proxy, 'cat session');
$hosts->on(1, 'patroni_ctl switchover --force --candidate 10.0.0.' . ($leader % 3 + 1));
like($hosts->on($leader, 'journalctl -o cat'), qr/continuing without PgBouncer/, 'a switchover does not wait for it');
$leader = $leader % 3 + 1;
leads_to('PgBouncer', $leader);
settle('the cluster is healthy with session pooling');

# --- a failover ---

$hosts->power_off($leader);

my $lost = $leader;

$leader = leader_except($lost);
leads_to($_, $leader) for qw(PgBouncer HAProxy);
is($hosts->on($proxy, $psql{HAProxy}, input => 'SELECT count(*) FROM t'), $hosts->on($proxy, 'grep -cx 1 written'), 'no write is lost');

# --- what check reports ---

like($hosts->on($leader, 'patroni_ctl proxy add haproxy 10.0.0.21'), qr/server 10.0.0.$lost /, 'a member that is down is not left out');
$hosts->on($leader, 'patroni_ctl edit-config --force' . join ' -s proxies.', '', 'hosts.pgbouncer1.servers=null', 'hosts.pgbouncer1.expires=2020-01-01',
	'hosts.haproxy1.revision=null', 'hosts.haproxy1.aliases=[db.test]', 'pgbouncer.instances.pgbouncer1-1.cacert=/etc/patroni_bgw/main-node.pem');
$hosts->soon("members verify PgBouncer's certificate", qr/certificate verify failed/, $leader, 'journalctl');

like($hosts->run_on($leader, "patroni_ctl proxy add haproxy 10.0.0.$leader > /dev/null"), qr/^0 .*can log in as the superuser/s, 'an HAProxy on a member causes a warning');

my $report = $hosts->run_on($leader, 'patroni_ctl check');

like($report, qr/does not have the address of member "10.0.0.$leader"\n +patroni_ctl proxy add pgbouncer/, 'check reports a member without a file');
like($report, qr/valid only until 2020-01-01/, 'a certificate that expires');
$hosts->check_reports($leader, 'proxy_certificate_expires');
like($report, qr/its certificate is not valid for db.test/, "and a node's certificate without HAProxy's name");
like($report, qr/Warning: haproxy on 10.0.0.21 was configured by an older version/, 'it reports the files of an older version');
unlike($report, qr/pgbouncer on 10.0.0.21 was configured/, 'and no others');
like($report, qr/HAProxy has the address of member "10.0.0.$leader"/, 'it reports an HAProxy on a member');
like($hosts->run_on($leader, 'patroni_ctl proxy add haproxy 10.0.0.21'), qr{is_client src 0.0.0.0/0.*still admits clients from any address}s,
	'the update of an older proxy locks out no client');

$hosts->on($leader, "patroni_ctl proxy remove $_ 10.0.0.21") for qw(pgbouncer haproxy);
unlike($hosts->on($leader, 'patroni_ctl show-config'), qr/10.0.0.21/, 'both proxies are removed');

done_testing();
