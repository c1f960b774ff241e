# run as root
# With Debian's units, a timer renews the node's certificate when that is due, and rotated passwords survive a reboot.
#
# With PATRONI_TEST_LONG=1 there are three nodes, and these cases follow; CASES='proxy removal' selects some:
#   proxy    all passwords, all certificates and the CA are replaced under a client of PgBouncer with verify-full
#   reboots  the host that runs rotate-password loses power at each step
#   removal  a node is replaced by a witness and locked out, and is then admitted again

use strict;
use warnings;

use Hosts;
use ManualPage;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the procedures of the manual need hosts with systemd: $obstacle" if $obstacle;

my $is_long = $ENV{PATRONI_TEST_LONG};
my $hosts = Hosts->new(interval_s => 1.2);
my @nodes = $is_long ? (1, 2, 3) : (1);
my $client = 21;
my $etc = '/etc/patroni_bgw';
my $rotate = 'patroni_ctl rotate-password --force';
my $app = 'dbname=app user=app password=secret sslmode=verify-full sslrootcert=/root/main.ca.crt';
my $any_primary = 'host=10.0.0.1,10.0.0.2,10.0.0.3 target_session_attrs=read-write connect_timeout=5';

# A single member always has one problem.
sub settle
{
	my ($what) = @_;
	my $count = @nodes;

	return $hosts->soon("healthy $what", $count > 1 ? qr/^0 .*Members: $count, problems: 0/s : qr/accepts writes, 1 of 1.*no standby can take over.*problems: 1\b/s, 1, 'patroni_ctl check');
}

sub leader { return $hosts->on(1, 'patroni_ctl list -f tsv') =~ /\.(\d)\tLeader\t/ ? $1 : die "there is no leader\n"; }
sub passwords { my ($host) = @_; return $hosts->on($host, 'for r in dcs restapi superuser replication; do patroni_ctl show-password $r; done'); }
sub failed_logins { return join '', map { $hosts->on($_, 'journalctl | grep -E "authentication failed|no password supplied|certificate problem|another .raft.password"; true') } @nodes; }
sub lease_messages { return join "\n", map { $hosts->on($_, 'journalctl -b | grep -E "heartbeat|lease|leader lock|password" | tail -n 20') } @nodes; }

sub served
{
	my ($host, $port, @options) = @_;

	return $hosts->run_on($host, "openssl s_client -connect 10.0.0.$host:$port -starttls postgres < /dev/null 2> /dev/null | openssl x509 -noout -serial @options");
}

# A new connection for each row.
sub start_client
{
	my ($server) = @_;

	$hosts->on($client, qq{rm -f stop; (until [ -e stop ]; do psql -XAtq "$app $server" -c 'INSERT INTO t DEFAULT VALUES RETURNING i'; sleep 0.5; done; echo end) > written 2> errors &});
	return $hosts->soon('a client writes', qr/^0 [\da-f-]{36}/, $client, 'cat written errors');
}

# Returns its errors.
sub stop_client
{
	$hosts->soon('the client ends', qr/^0 end/, $client, 'touch stop; tail -n 1 written');

	my @rows = $hosts->on($client, 'cat written') =~ /^(\S{36})$/mg;
	my %is_present = map { $_ => 1 } split /\n/, $hosts->on($client, qq{psql -XAt "$app $any_primary" -c 'TABLE t'});

	is(scalar(grep { !$is_present{$_} } @rows), 0, 'none of its ' . @rows . ' writes is lost');
	return $hosts->on($client, 'cat errors');
}

sub timer
{
	my $first = served(1, 5432);

	$hosts->on(1, 'systemctl start patroni_renew@main');
	is(served(1, 5432), $first, 'a new certificate is not renewed');
	$hosts->on(1, 'd=/etc/systemd/system/patroni_renew@.timer.d; mkdir $d; printf "[Timer]\nOnActiveSec=1\nAccuracySec=1\n" > $d/soon.conf; systemctl daemon-reload');
	for my $days (200, 1825)
	{
		my $old = served(1, 5432);

		$hosts->soon('the timer waits', qr/^0 waiting/, 1, 'systemctl show -P SubState patroni_renew@main.timer');
		$hosts->on(1, "cd $etc; pem=\$(openssl x509 -in main-node.pem -x509toreq -copy_extensions copy -key main-node.pem"
			  . " | openssl x509 -req -copy_extensions copy -CA main.ca.crt -CAkey main.ca.key -days $days && openssl pkey -in main-node.pem) && echo \"\$pem\" > main-node.pem");
		$hosts->on(1, 'systemctl restart patroni_renew@main.timer');
		$hosts->wait_for('PostgreSQL has another certificate', sub { served(1, 5432) ne $old });
		like(served(1, 5432, -checkend => 815 * 86400) . served(1, 5432, -checkend => 824 * 86400), qr/will not expire.*will expire/s, "one for $days days is renewed for 820");
	}
	$hosts->soon('the unit succeeds', qr/^0 success\ninactive/, 1, 'systemctl show -P Result,ActiveState patroni_renew@main');

	my $before = passwords(1);

	$hosts->on(1, "$rotate dcs");
	$hosts->power_off(1);
	$hosts->boot(1);
	settle('after a rotation and a reboot');
	isnt(passwords(1), $before, 'the new password is kept');
	return;
}

sub proxy
{
	my $page = ManualPage->new('docs/security.md', Hosts::major());
	my $renew_proxy = sub { $hosts->on($client, 'sh', input => $hosts->on(1, "patroni_ctl proxy add pgbouncer 10.0.0.$client --databases app")) };
	my $secrets = sub { return (split(/\n/, passwords(2)), served($client, 6432), (map { served($_, 5432) } @nodes), $hosts->on($client, 'md5sum main.ca.crt')) };
	my $spread_ca = sub {
		$hosts->copy(1, "$etc/main.ca.*", $_, $etc) for 2, 3;
		$hosts->on($client, 'cat > new.crt; mv new.crt main.ca.crt', input => $hosts->on(1, "cat $etc/main.ca.crt") . "\n");
		$renew_proxy->();
	};

	# so that PgBouncer also keeps opening connections
	$renew_proxy->();
	$hosts->on($client, 'echo "server_lifetime = 1" >> /etc/pgbouncer/local.ini; systemctl reload pgbouncer');
	$hosts->soon('PgBouncer leads to the primary', qr/^0 f/, $client, qq{psql -XAt "$app host=10.0.0.$client port=6432" -c 'SELECT pg_is_in_recovery()'});

	my %is_old = map { $_ => 1 } $secrets->();

	start_client("host=10.0.0.$client port=6432");
	$hosts->on(2, "$rotate all");
	$hosts->on(1, "cd $etc; " . $page->fetch('Replacing the CA', 'openssl req'));
	$spread_ca->();
	$hosts->on($_, 'patroni_ctl renew-certificate') for @nodes;
	$hosts->on(1, "cd $etc; " . $page->fetch('Replacing the CA', 'mv new.crt'));
	$spread_ca->();
	settle('with new passwords and certificates');
	$hosts->on(1, 'patroni_ctl switchover --force --candidate 10.0.0.' . (leader() % 3 + 1));
	settle('after a switchover');
	is(stop_client(), '', 'it has seen no error') or diag(lease_messages());
	is_deeply([ grep { $is_old{$_} } $secrets->() ], [], 'each password and certificate is new');
	is(failed_logins(), '', 'no login has failed');
	$hosts->on(1, "patroni_ctl proxy remove pgbouncer 10.0.0.$client");
	return;
}

sub reboots
{
	my %is_old = map { $_ => 1 } split /\n/, passwords(1);

	start_client($any_primary);
	for my $role (qw(dcs restapi superuser replication))
	{
		for my $step (1, 2, 3)
		{
			my $host = $step == 2 ? leader() : leader() % 3 + 1;

			$hosts->on($host, "$rotate all > said 2>&1 & until grep -qE '$role: step $step|Error' said; do sleep 0.1; done; sleep 0.2; kill -STOP \$!; ! grep -A 3 Error said");
			$hosts->power_off($host);
			$hosts->boot($host);
			$hosts->soon("$role, step $step: the cluster recovers from the reboot of node $host", qr/is not complete.*Members: 3, problems: 1\b/s, $host, 'patroni_ctl check');
		}
	}
	like($hosts->on(1, "$rotate all"), qr/^Continuing/, 'the command completes');
	settle('after the reboots');
	stop_client();
	is_deeply([ grep { $is_old{$_} } map { split /\n/, passwords($_) } @nodes ], [], 'no node has an old password');
	return;
}

sub removal
{
	$hosts->on(1, 'patroni_ctl switchover --force --candidate 10.0.0.1') if leader() == 3;
	settle('before the removal');
	$hosts->on(1, "$rotate dcs");
	$hosts->power_off(3);
	$hosts->boot(4);
	$hosts->soon('the member is down', qr/^0 (?!.*10\.0\.0\.3\t.*(?:running|streaming))/s, 1, 'patroni_ctl list -f tsv');
	like($hosts->on(1, 'patroni_ctl node replace 10.0.0.3 10.0.0.4 --witness --force'), qr/rotate-password all/, 'the removal names the next step');
	$hosts->on(4, 'patroni_ctl node join', input => $hosts->on(1, 'patroni_ctl node export 10.0.0.4'));
	@nodes = (1, 2);
	settle('with a witness that has joined after a rotation');
	like($hosts->run_on(1, 'patroni_ctl check'), qr/a removed node still knows/, 'check reminds of it');
	$hosts->boot(3);
	like($hosts->run_on(3, 'patroni_ctl list'), qr/^0 /, 'the removed node can still read the DCS');
	start_client('host=10.0.0.' . leader());
	$hosts->on(1, "$rotate all");
	is(stop_client(), '', 'it has seen no error') or diag(lease_messages());
	settle('after the rotation');
	unlike($hosts->run_on(1, 'patroni_ctl check'), qr/a removed node/, 'the reminder is gone');
	like($hosts->run_on(3, 'patroni_ctl list'), qr/^1 .*certificate problem/s, 'the removed node is refused by the DCS');
	like($hosts->run_on(3, "curl -sSf --noproxy '*' --cacert $etc/main.ca.crt -u admin:\$(patroni_ctl show-password restapi) https://10.0.0.1:8008/config"), qr/401/, 'and by the REST API');

	my %is_known = map { $_ => 1 } split /\n/, passwords(3);

	is_deeply([ grep { $is_known{$_} } split /\n/, passwords(1) ], [], 'it knows no password');
	$hosts->on(1, 'patroni_ctl node add 10.0.0.3');
	$hosts->on(3, 'patroni_ctl node join', input => $hosts->on(1, 'patroni_ctl node export 10.0.0.3'));
	@nodes = (1, 2, 3);
	settle('after it was admitted again');

	# This time it cannot learn of its removal, so its supervisor keeps running.
	$hosts->on(1, 'patroni_ctl switchover --force --candidate 10.0.0.1') if leader() == 3;
	$hosts->power_off(3);
	$hosts->soon('the member is down again', qr/^0 (?!.*10\.0\.0\.3\t.*(?:running|streaming))/s, 1, 'patroni_ctl list -f tsv');
	$hosts->on(1, "patroni_ctl node remove 10.0.0.3 --force && $rotate all");
	$hosts->boot(3);
	$hosts->soon('its supervisor is refused by the DCS', qr/^0 /, 3, 'journalctl -b -u patroni_supervisor@main | grep "certificate problem"');
	$hosts->on(1, 'patroni_ctl node add 10.0.0.3');
	$hosts->on(3, 'patroni_ctl node join', input => $hosts->on(1, 'patroni_ctl node export 10.0.0.3'));
	settle('after a node was admitted again that was off during the rotation');
	return;
}

$hosts->boot($_) for @nodes;
$hosts->on(1, 'patroni_ctl setup --secure --scope demo --clients 10.0.0.0/24 --force --members ' . join ',', map { "10.0.0.$_" } @nodes);
for my $host (grep { $_ != 1 } @nodes)
{
	$hosts->copy(1, "$etc/main.*", $host, $etc);
	$hosts->on($host, 'patroni_ctl setup --force');
}
settle('after setup');
if ($is_long)
{
	$hosts->boot($client);
	$hosts->copy(1, "$etc/main.ca.crt", $client, '/root');
	$hosts->on(leader(), 'cd /; runuser -u postgres -- psql -Xq -v ON_ERROR_STOP=1',
		input => qq{CREATE USER app PASSWORD 'secret'; CREATE DATABASE app OWNER app;\n\\c app\nSET ROLE app; CREATE TABLE t (i uuid DEFAULT gen_random_uuid());});
}

my %case = (timer => \&timer, proxy => \&proxy, reboots => \&reboots, removal => \&removal);

$case{$_}->() for $is_long ? split ' ', $ENV{CASES} // 'proxy timer reboots removal' : 'timer';

done_testing();
