# Two sites from setup, with proxies and backups, are restored and upgraded with one command each, and survive a site failover after each.
# run as root

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Proxies;
use Test::More;

plan skip_all => 'needs two versions, as in TEST@17-18' unless $ENV{NEXT_BINDIR};
my $obstacle = Hosts::obstacle();

plan skip_all => "this needs hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'HAProxy or PgBouncer is not installed' unless Proxies::are_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $hosts = Hosts->new(pause_s => 1);
my $to = Hosts::major($ENV{NEXT_BINDIR});
my ($north, $south, $proxy) = (1, 2, 3);    # the proxy's host is also the witness's third place
my %name = ($north => 'north', $south => 'south');
my %port = (haproxy => 5000, pgbouncer => 6432);
my $psql = 'PGPASSWORD=secret psql -XAtq -v ON_ERROR_STOP=1 "host=10.0.0.3 user=app connect_timeout=15 sslmode=verify-full sslrootcert=main.ca.crt"';
my $sites = '/etc/patroni_bgw/sites';
my $backups = '/var/lib/pgbackrest/backup/demo/backup.info';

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

sub n_backups { return $hosts->on($proxy, "grep -c '^[0-9-]*F=' $backups || true") + 0; }
sub has_backups { my ($n, $what) = @_; return $hosts->soon($what, qr/^0/, $proxy, "test \$(grep -c '^[0-9-]*F=' $backups) -ge $n"); }

sub is_ready
{
	my ($primary, $standby) = @_;

	return $hosts->soon("site $name{$standby} could take over", qr/$name{$standby} +\| standby +\| streaming .* automatic/, $primary, 'patroni_ctl list');
}

# Each proxy must give these rows and this version from that host, and accept a write.
sub lead_to
{
	my ($when, $host, $rows, $major) = @_;
	my $query = q{UPDATE t SET id = id; SELECT inet_server_addr(), string_agg(id::text, ',' ORDER BY id), current_setting('server_version_num')::int / 10000 FROM t};

	$hosts->soon("$when: $_ leads to node $host", qr/^0 10.0.0.$host\|$rows\|$major/, $proxy, qq{$psql -p $port{$_} -c "$query"}) for sort keys %port;
	return;
}

sub fail_over
{
	my ($when, $old, $new, @expected) = @_;

	is_ready($old, $new);
	my $n = n_backups();

	$hosts->power_off($old);
	lead_to("a site failover $when", $new, @expected);
	has_backups($n + 1, '... and that site takes a backup');
	$hosts->boot($old);
	return is_ready($new, $old);
}

$hosts->boot($_) for $north, $south, $proxy;
$hosts->on($north, 'patroni_ctl setup --secure --scope demo --members 10.0.0.1 --clients 10.0.0.0/26 --force');
$hosts->copy($north, '/etc/patroni_bgw/main.ca.crt', $proxy, '/root');
$hosts->soon('the first site is initialized', qr/ttl:.*\tLeader\trunning/s, $north, 'patroni_ctl show-config; patroni_ctl list -f tsv');
# time limits for a busy machine
$hosts->on($north, 'patroni_ctl edit-config --force -s ttl=20 -s loop_wait=1 -s retry_timeout=9 -s heartbeat_timeout=15s');
$hosts->on($north, 'cd /; runuser -u postgres -- psql -h /run/postgresql -Xq -v ON_ERROR_STOP=1',
	input => "CREATE USER app PASSWORD 'secret'; CREATE DATABASE app OWNER app;\n\\c app\nSET ROLE app; CREATE TABLE t AS SELECT 1 AS id;");
# PostgreSQL 15.20 gives each column the option pg_attver, which a minor version that was released earlier cannot restore.
$hosts->on($north, "cd /; runuser -u postgres -- psql -h /run/postgresql -Xq $_", input => 'UPDATE pg_attribute SET attoptions = NULL WHERE attoptions IS NOT NULL AND attrelid >= 16384') for qw(postgres app);
$hosts->on($north, 'patroni_ctl backup enable --force --repository /var/lib/pgbackrest');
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
is_ready($north, $south);
$hosts->on($proxy, 'cat > /etc/haproxy/local.cfg', input => "global\n setenv CONNECT_TIMEOUT 2s\n");
add_proxy($south, add_proxy($north, "patroni_ctl proxy add $_")) for 'haproxy 10.0.0.3', 'pgbouncer 10.0.0.3 --databases app';
for my $host ($north, $south)
{
	$hosts->soon("node $host has the proxies", qr/^0/, $host, 'grep -q haproxy /var/lib/postgresql/*/demo.patroni-config');
	$hosts->on($host, 'patroni_ctl renew-certificate');
}
lead_to('at first', $north, '1', Hosts::major());
has_backups(1, 'there is a backup');

chomp(my $time = $hosts->on($proxy, "$psql -p 5000 -c 'SELECT clock_timestamp() FROM pg_sleep(1)'"));
$hosts->on($proxy, "$psql -p 5000 -c 'INSERT INTO t VALUES (2)'");
my $n_before = n_backups();
like($hosts->run_on($north, "patroni_ctl restore --force --time '$time'"), qr/^0 .*Success: the cluster is restored\n.*Site "south" follows/s, 'one command restores both sites');
has_backups($n_before + 1, '... and a backup follows');
fail_over('after the restore', $north, $south, '1', Hosts::major());

$hosts->install_next($_) for $north, $south;
$hosts->on($proxy, "$psql -p 5000 -c 'INSERT INTO t VALUES (3)'");
$n_before = n_backups();
like($hosts->run_on($south, "patroni_ctl upgrade --force --timeout 120 --to $to"), qr/^0 (?!.*cloned).*Site "north" follows/s, 'one command upgrades both sites');
has_backups($n_before + 1, '... and a backup follows');
fail_over('after the upgrade', $south, $north, '1,3', $to);
like($hosts->run_on($north, 'patroni_ctl upgrade finish --force'), qr/^0 /, 'the upgrade is finished in both');

done_testing();
