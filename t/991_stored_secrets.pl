# What an earlier release has left behind is reported by "patroni_ctl check", and the advised command replaces it:
# secrets that are sealed with the configured password, and the files of proxies.
# run as root

use strict;
use warnings;

use Hosts;
use JSON::PP qw(decode_json);
use Sealing qw(configured_key reveals);
use StoredCluster;
use StoredState;
use Test::More;

my $obstacle = StoredCluster::obstacle();

plan skip_all => "the stored clusters need hosts with systemd: $obstacle" if $obstacle;

my ($release) = StoredState::releases('unkeyed');
my $hosts = Hosts->new(interval_s => 1);
my $stored = StoredCluster->new($hosts, $release, 'unkeyed');
my $proxy = '10.0.0.' . PROXY;

sub password { my ($host) = @_; return $hosts->on($host, 'patroni_ctl show-password replication'); }
sub key_of { my ($host) = @_; return decode_json($hosts->on($host, 'cat /var/lib/patroni_bgw/main.secrets'))->{key}; }

# Which of the two secrets does the key open?
sub opened_by
{
	my ($key) = @_;
	my ($console_password) = $hosts->on(PROXY, 'cat /etc/pgbouncer/patroni-users.txt') =~ /^"patroni[^"]*" "([^"]+)"/m or die "PgBouncer has no password\n";
	my ($instance) = values %{ decode_json($stored->key('config'))->{proxies}{pgbouncer}{instances} };

	return join ' ', reveals($key, decode_json($stored->key('secrets'))->{sealed}, password(1)) ? 'state' : (),
	  reveals($key, $instance->{password}, $console_password) ? 'config' : ();
}

sub is_healthy { my ($when) = @_; return $hosts->soon("the cluster is healthy $when", qr/Health: healthy \(3 of 3/, 1, 'patroni_ctl list'); }

$stored->start;
$hosts->on(1, 'patroni_ctl backup now');
$hosts->sql(1, 'ALTER EXTENSION patroni_bgw UPDATE');
is_healthy('after the start');

# --- the change to a random key, while a member is down ---

my $configured = configured_key($hosts->on(1, 'cat /etc/patroni_bgw/main.yml') =~ /^raft:.*\n +password: "(\w+)"/m);

is(opened_by($configured), 'state config', 'the configured password opens the stored secrets');
like($hosts->run_on(1, 'patroni_ctl check'), qr/rotate-password key/, 'check asks for another key');
is($hosts->reported_codes(1, 'secrets_not_migrated'), 'secrets_not_migrated', '... with its code');
$hosts->on(3, 'systemctl stop patroni_supervisor@main');
$hosts->wait_for('the member is known to be down', sub { $stored->key('members/10.0.0.3') eq '' });
like($hosts->run_on(1, 'patroni_ctl rotate-password --force replication'), qr/^0 /, 'a password is rotated');
isnt(password(1), $stored->fact('passwords')->{replication}, 'it has changed');
is(opened_by($configured), '', 'the configured password opens nothing');
is(opened_by(key_of(1)), 'state config', 'the random key opens both');
unlike($hosts->run_on(1, 'patroni_ctl check'), qr/rotate-password key/, 'check no longer asks');
$hosts->on(3, 'systemctl start patroni_supervisor@main');
is_healthy('with the member that was down');
is(password(3), password(1), 'it has the new password');

# --- the proxies ---

my $report = $hosts->run_on(1, 'patroni_ctl check');

like($report, qr/$_ on \Q$proxy\E was configured by an older version: it admits clients from any/, "check recognizes the files of $_") for qw(haproxy pgbouncer);
unlike($report, qr/does not use the configuration/, 'and does not compare their certificates');
$hosts->add_proxy(1, "patroni_ctl proxy add $_ $proxy --clients 10.0.0.0/24", PROXY) for qw(haproxy pgbouncer);
like($hosts->run_on(1, 'patroni_ctl check'), qr/^0 (?!.*(?:older version|does not use)).*problems: 0/s, 'repeating the command updates them');

done_testing();
