# One address without a single point of failure: HAProxy on the application's host, a pair with keepalived, and vip-manager.
# Maintenance closes no session, and a lost host leaves none hanging.
# run as root

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the proxies need hosts with systemd: $obstacle" if $obstacle;
-x or plan skip_all => "$_ is not installed" for qw(/usr/sbin/haproxy /usr/sbin/keepalived /usr/bin/vip-manager);

my $hosts = Hosts->new(pause_s => 0.5);
my @nodes = (1, 2, 3);
my @pair = (21, 22);
my $app = 50;
my $psql = 'PGPASSWORD=secret PGSSLMODE=verify-full PGSSLROOTCERT=/root/main.ca.crt /usr/lib/postgresql/' . Hosts::major()
  . '/bin/psql -XAtq -v ON_ERROR_STOP=1 -U app';
my $where = 'SELECT inet_server_addr()';
my $write = 'INSERT INTO t DEFAULT VALUES RETURNING inet_server_addr()';
my $local = 'host=localhost port=5000';

sub add_proxy { my ($host, $options) = @_; return $hosts->on($host, 'sh', input => $hosts->on(1, "patroni_ctl proxy add haproxy 10.0.0.$host $options")); }
sub settle { return $hosts->soon('the cluster is healthy', qr/(?:(?:Sync|Quorum) Standby.*){2}Health: healthy/s, 1, 'sleep 1; patroni_ctl list'); }
sub unplug { my ($host) = @_; $hosts->on($host, 'ip link set eth0 down'); return $hosts->power_off($host); }
sub holders { return grep { $hosts->on($_, 'ip address') =~ m{ 10.0.0.100/} } @pair; }

# A session that never reconnects.  Its output goes to the file $name.  Returns the host that has responded.
sub open_session
{
	my ($name, $route, $input) = @_;

	$hosts->on($app, "cat > $name.sql; ($psql '$route' -f $name.sql; echo ended) >> $name 2>&1 < /dev/null &", input => $input);
	return $hosts->wait_for("session $name is open", sub { my ($seen) = @_; (${$seen} = $hosts->run_on($app, "cat $name")) =~ /^0 10.0.0.(\d)/ && $1 });
}

sub survives
{
	my ($name, $what) = @_;

	return is($hosts->on($app, "n=\$(wc -l < $name); until grep ended $name || [ \$(wc -l < $name) -gt \$((n + 3)) ]; do sleep 1; done"),
		'', "a session survives $what");
}

$hosts->boot($_) for @nodes, $app;
$hosts->on(1, 'patroni_ctl setup --secure --scope demo --members 10.0.0.1,10.0.0.2,10.0.0.3 --clients 10.0.0.0/26 --force');
for my $host (2, 3)
{
	$hosts->copy(1, '/etc/patroni_bgw/main.*', $host, '/etc/patroni_bgw');
	$hosts->on($host, 'patroni_ctl setup --force');
}
$hosts->copy(1, '/etc/patroni_bgw/main.ca.crt', $app, '/root');
$hosts->soon('the cluster is initialized', qr/^ttl:/m, 1, 'sleep 1; patroni_ctl show-config');
# time limits for a busy machine
$hosts->on(1, 'patroni_ctl edit-config --force -s ttl=30 -s retry_timeout=10 -s heartbeat_timeout=10s');
settle();

my ($leader) = $hosts->on(1, 'patroni_ctl list -f tsv') =~ /\.(\d)\tLeader/;
my $standby = $leader % 3 + 1;

$hosts->on($leader, 'cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1',
	input => "CREATE USER app PASSWORD 'secret'; CREATE DATABASE app OWNER app;\n\\c app\nSET ROLE app; CREATE TABLE t ();");

# --- HAProxy on the application's host ---

$hosts->on($app, 'cat > /etc/haproxy/local.cfg', input => "global\n setenv CONNECT_TIMEOUT 2s\n");
add_proxy($app, '--local');
is(open_session('old', $local, "$write \\watch 1"), $leader, 'localhost leads to the primary, with the certificates of setup');
like($hosts->run_on($app, "$psql 'host=10.0.0.$app port=5000' -c ''"), qr/Connection refused/, 'other addresses do not');
add_proxy($app, '');
open_session('new', $local, "$write \\watch 1");

$hosts->on($leader, 'systemctl kill --kill-whom=main -s QUIT patroni_supervisor@main');
survives('new', 'the absence of the supervisor');
$hosts->on($leader, 'systemctl start patroni_supervisor@main');
survives('new', 'its return');

$hosts->on(1, 'patroni_ctl pause --wait');
$hosts->on($leader, 'systemctl stop patroni_supervisor@main');
survives('new', 'a stop of the supervisor during a pause');
$hosts->soon('the leader lock expires', qr/^0 (?!.*\tLeader\t)/s, $standby, 'sleep 2; patroni_ctl list -f tsv');
$hosts->on($app, 'n=$(journalctl | grep -c "New worker"); systemctl reload haproxy; while [ $(journalctl | grep -c "New worker") = $n ]; do sleep 0.1; done');
is(open_session('paused', $local, "$write \\watch 1"), $leader, 'a new HAProxy process finds that primary, and the first connection waits for it');
$hosts->on($leader, 'systemctl start patroni_supervisor@main');
$hosts->soon('the primary has the lock again', qr/\tLeader\t/, $standby, 'patroni_ctl list -f tsv');
$hosts->on($standby, 'patroni_ctl resume');
survives('paused', 'the end of the pause');
survives('old', 'all that and two reloads');

my $api = q{perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new("/var/lib/haproxy/api.sock"); print $s "@ARGV\n"; print <$s>'};

$hosts->on($app, "$api set server primary/10.0.0.$leader state maint; ($psql '$local' -c '$write'; echo ended) > held 2>&1 < /dev/null &");
is($hosts->on($app, 'sleep 3; cat held'), '', 'without a primary, a new connection waits');
$hosts->on($app, "$api set server primary/10.0.0.$leader state ready");
$hosts->soon('and then reaches the primary', qr/^0 10.0.0.$leader\nended/, $app, 'cat held');

# --- a pair ---

my $virtual = $hosts->on(1, 'patroni_ctl dsn --driver libpq --host 10.0.0.100 --port 5000') . ' sslrootcert=/root/main.ca.crt';

$hosts->boot($_) for @pair;
like($hosts->run_on($pair[0], 'sh', input => $hosts->on(1, "patroni_ctl proxy add haproxy 10.0.0.$pair[0] --virtual-ip 10.1.0.100")),
	qr/^1 .*not in a subnet of this host/, 'a virtual IP of another subnet is refused');
like($hosts->run_on(1, 'patroni_ctl check'), qr/^1 .*virtual IP 10.1.0.100 has only one host/s, 'check reports an address with one host');
for my $case ([ '--port 5010', 'ports' ], [ '--port 5000 --clients all', 'client networks' ])
{
	$hosts->on(1, "patroni_ctl proxy add haproxy 10.0.0.$pair[1] --virtual-ip 10.1.0.100 $case->[0]");

	my $report = $hosts->run_on(1, 'patroni_ctl check');

	like($report, qr/^1 .*but have different $case->[1]/s, "and a pair with different $case->[1]");
	is(scalar(() = $report =~ /not valid for 10.1.0.100/g), 3, "each node's certificate is reported once for the address");
}
for my $host (@pair)
{
	$hosts->on($host, 'echo "advert_int 2" > /etc/keepalived/local.conf');
	add_proxy($host, q{--virtual-ip 10.0.0.100 --clients ''});
}
for my $host (@nodes)
{
	$hosts->soon("node $host has the new configuration", qr/^0/, $host, 'grep -q haproxy3 /var/lib/postgresql/*/demo.patroni-config');
	$hosts->edit($host, '/etc/patroni_bgw/main.yml', sub { s/^postgresql:.*\n\K/  proxy_address: 10.0.0.101:5432\n/m });
	$hosts->on($host, 'patroni_ctl renew-certificate');
}
$hosts->wait_for('one host has the virtual IP', sub { holders() == 1 });
is(open_session('pair', $virtual, "$write \\watch 1"), $leader, 'the virtual IP leads to the primary');
$hosts->soon('check accepts the pair', qr/^0 .*problems: 0/s, 1, 'patroni_ctl check');
like($hosts->on(1, 'patroni_ctl proxy list'), qr/haproxy2 .*\| 10.0.0.100 /, 'the list has the virtual IP');

my ($active) = holders();
my ($passive) = grep { $_ != $active } @pair;

add_proxy($active, '');
survives('pair', 'an update of the active proxy');
$hosts->on($app, "ip address add 10.0.0.200/32 dev eth0; ip route add 10.0.0.$passive dev eth0 src 10.0.0.200");
like($hosts->run_on($app, "$psql 'host=10.0.0.$passive port=5000' -c ''"), qr/^2 .*(?:closed the connection|reset by peer)/, 'a client that pg_hba does not admit is rejected');

$hosts->on($active, 'systemctl kill -s STOP haproxy');
$hosts->soon('the address leaves a frozen HAProxy', qr{ 10.0.0.100/}, $passive, 'ip address');
$hosts->soon('its session ends', qr/ended/, $app, 'cat pair');
$hosts->on(1, "patroni_ctl switchover --force --candidate 10.0.0.$standby");
$leader = $standby;
$hosts->soon('the other proxy follows a switchover meanwhile', qr/^0 10.0.0.$leader/, $app, "$psql '$virtual' -c '$write'");
$hosts->on($active, 'systemctl kill -s CONT haproxy');
settle();
is(join(' ', holders()), $passive, 'the address does not move back');

open_session('waiting', $virtual, "$where; SELECT pg_sleep(3600);");
unplug($passive);
$hosts->soon('a client that waits for a response from a lost proxy gets an error', qr/reset by peer|closed the connection/, $app, 'cat waiting');
is($hosts->on($app, "$psql '$virtual' -c '$write'"), "10.0.0.$leader", 'and writes through the other');
$hosts->soon('the lost proxy is one problem', qr/^1 .*^demo: [^\n]*HAProxy "haproxy\d-\d".*"haproxy\d" is gone: patroni_ctl proxy remove haproxy 10.0.0.$passive.*problems: 1\b/ms, 1, 'patroni_ctl check');
add_proxy($active, q{--virtual-ip ''});
unlike($hosts->on($active, 'ip address'), qr{ 10.0.0.100/}, 'the virtual IP can be withdrawn');
$hosts->power_off($active);

# --- vip-manager ---

for my $host (@nodes)
{
	$hosts->on($host, 'cat > vip.yml; vip-manager --config vip.yml > vip.log 2>&1 < /dev/null &',
		input => PatroniCluster::slurp('examples/vip-manager.yml') =~ s/10\.0\.0\.1\b|node1/10.0.0.$host/gr =~ s/10\.0\.0\.100/10.0.0.101/gr);
}
$hosts->soon("vip-manager's address passes verify-full", qr/^0 10/, $app, "$psql 'host=10.0.0.101 connect_timeout=10' -c '$write'");

# --- lost members ---

open_session('before', $local, "$write \\watch 1");
add_proxy($app, '');
survives('before', 'another reload');
open_session('after', $local, "$write \\watch 1");
unplug($leader);
$hosts->soon("the primary is lost: the session from $_ the reload ends", qr/ended/, $app, "cat $_") for qw(before after);
like($hosts->on($app, "$psql '$local' -c '$write'"), qr/^10.0.0.[^$leader]/, 'the next connection writes on the new primary');
$hosts->soon('vip-manager follows', qr/^0 10/, $app, "$psql 'host=10.0.0.101 connect_timeout=10' -c '$write'");

$hosts->soon('the next port leads to a standby', qr/^0 t/, $app, "$psql '$local port=5001' -c 'SELECT pg_is_in_recovery()'");
unplug(open_session('reader', "$local port=5001", "$where \\watch 1"));
$hosts->soon('the session on a lost standby ends', qr/ended/, $app, 'cat reader');

done_testing();
