# The members tell HAProxy and PgBouncer which one is the primary: in a switchover, in a failover, and after a
# restart of the proxy.  Sessions on standbys survive.

use strict;
use warnings;

use IPC::Open2;
use PatroniCluster;
use Proxies;
use Test::More;

plan skip_all => 'haproxy, pgbouncer or openssl is not installed' if !Proxies::are_installed();

local $SIG{PIPE} = 'IGNORE';
my @databases = qw(app other);
my $cluster = PatroniCluster->new('proxies', dcs => { LONG_LEASE }, parameters => { 'patroni.wal_send_wait' => '10s' });
my ($one, $two, $three) = $cluster->nodes;
my @nodes = $cluster->nodes;
my $proxies = Proxies->new($cluster);
my $socket = "$proxies->{directory}/api.sock";

# Depending on its resolver, PgBouncer takes "localhost" for either address.
$one->{config}{postgresql}{listen} = "127.0.0.1,::1:$one->{port}";
push @{ $one->{config}{postgresql}{pg_hba} }, 'host all writer ::1/128 trust';

for my $node (@nodes)
{
	$node->{config}{haproxy}{instances} = { tls => $proxies->haproxy_instance, unix => { host => $socket, backend => 'second' } };
	$node->{config}{pgbouncer} = $proxies->pgbouncer_section(@databases);
	$node->write_config;
	$proxies->write_member_file($node, @databases);
}

# The backends for the primary are checked only at HAProxy's start, so only the members can change them.
sub start_haproxy
{
	return $proxies->start_haproxy(\@nodes, sub {
		my ($primary) = /^listen primary\n.*\n((?:    .*\n)+)/m;

		$_ .= "backend second\n" . $primary =~ s/server node/server pg/gr;
		s/inter 1s(?=.*shutdown-sessions)/inter 24h/g;
		s/inter 1s/inter 200ms/;
		s/(timeout (?:check|connect)) .*/$1 60s/g;
		s/^(global\n)/$1    max-spread-checks 1\n/m;
	});
}

sub proxies_lead_to
{
	my ($node, $what) = @_;

	$cluster->is_soon(sub { join ' ', map { $proxies->servers_up($_) } qw(primary second) },
		"$node->{name} " . $node->{name} =~ s/node/pg/r, "$what: HAProxy has only $node->{name}");
	$cluster->is_soon(sub { $proxies->route('app') }, "$node->{port} open", "$what: PgBouncer leads to it");
	return;
}

# The lines of "patroni_ctl check" about proxies.
sub complaints
{
	return join "\n", grep { /^\S.*(?:HAProxy|PgBouncer)/ } split /\n/, ($cluster->patroni_ctl('check'))[1];
}

sub is_misrouted
{
	my ($node) = @_;

	return ($node->try_sql(q{SELECT patroni.status() -> 'health' -> 'reasons' @> '[{"code": "pgbouncer_not_routed"}]'}))[1];
}

# The hints of a member's reasons with this code.
sub hints_of
{
	my ($node, $code) = @_;

	return ($node->try_sql("SELECT hint FROM patroni.health_reason WHERE code = '$code' ORDER BY 1"))[1];
}

sub is_flag_cleared
{
	return ($proxies->console('SHOW CONFIG') // '') =~ m{^conffile\|[^|]*files/node1\.ini}m;
}

# --- sessions that stay open, each in a transaction ---

sub ask
{
	my ($session, $sql) = @_;

	print { $session->{in} } "$sql;\n";
	return (readline($session->{out}) // 'disconnected') =~ s/\n//r;
}

sub open_session
{
	my ($port, $more) = @_;
	my %session;

	$session{pid} = open2($session{out}, $session{in}, 'psql', '-XAtq', '-v', 'ON_ERROR_STOP=1',
		"host=127.0.0.1 port=$port user=writer " . ($more // 'dbname=postgres'));
	$session{port} = ask(\%session, 'BEGIN; SELECT inet_server_port()');
	return \%session;
}

# For each of these standbys, a direct session and one through HAProxy.
sub open_sessions
{
	my (@standbys) = @_;
	my %proxied;

	$cluster->wait_for('HAProxy has led to each standby', sub {
		my $session = open_session($proxies->{port}{replicas});

		$proxied{ $session->{port} } = $session;
		return !grep { !$proxied{ $_->{port} } } @standbys;
	});
	return map { ("$_->{name} directly" => open_session($_->{port}), "$_->{name} through HAProxy" => $proxied{ $_->{port} }) } @standbys;
}

sub sessions_survive
{
	my ($promoted, $what, %sessions) = @_;

	$cluster->wait_for('HAProxy no longer has it as a standby', sub { $proxies->servers_up('replicas') !~ /$promoted->{name}/ });
	$cluster->wait_until_streaming(nodes => [ grep { my $name = $_->{name}; grep { /^$name / } keys %sessions } $cluster->nodes ]);
	is(ask($sessions{$_}, 'SELECT true FROM writes LIMIT 1'), 't', "$what: the session on $_ survives") for sort keys %sessions;
	close $_->{in} for values %sessions;
	return;
}

start_haproxy();
$proxies->start_pgbouncer;
$cluster->start;
$cluster->create_writes_table;
proxies_lead_to($one, 'a new cluster');
$cluster->is_soon(\&complaints, '', 'check finds no problem with the proxies');
is(hints_of($two, 'haproxy_unreachable'), '', 'nor does the verdict');

my %writers = (
	PgBouncer => $proxies->pgbouncer_writer('app'),
	HAProxy => $cluster->writer(nodes => [ { host => '127.0.0.1', port => $proxies->{port}{primary} } ], any => 1, patience_ms => 0));

# Run $change, after which $node is the primary.  Returns the number of errors behind PgBouncer.
sub change_primary
{
	my ($node, $what, $change) = @_;

	$_->wait_for_more(5) for values %writers;
	my $begin_us = PatroniCluster::now_us();
	$change->();
	proxies_lead_to($node, $what);
	for my $proxy (sort keys %writers)
	{
		$writers{$proxy}->wait_for_more(5);
		measured(sprintf('%s: the client of %s waits %.0f ms', $what, $proxy, $writers{$proxy}->longest_gap($begin_us)));
	}
	return scalar grep { $_->{us} >= $begin_us } $writers{PgBouncer}->errors;
}

# --- switchovers ---

$cluster->wait_until_replayed;
my %sessions = open_sessions($two, $three);
is(change_primary($two, 'switchover', sub { $cluster->switch_to($two) }), 0, 'switchover: no error behind PgBouncer');
sessions_survive($two, 'switchover', %sessions);
$cluster->is_soon(sub { $proxies->route('other') }, "$two->{port} open", 'its second database is resumed too');
$cluster->settle;
$cluster->wait_for('the key is deleted', sub { !defined $cluster->key('pgbouncer') });

$proxies->console('PAUSE other');
is(change_primary($one, 'a paused database', sub { $cluster->switch_to($one) }), 0, 'a paused database: no error in the other one');
$cluster->wait_for('the key is deleted', sub { !defined $cluster->key('pgbouncer') });
is($proxies->route('other'), "$one->{port} paused", 'the pause of an administrator remains');

# --- proxies that fail ---

$cluster->stop_beside('pgbouncer', 'KILL');
$cluster->stop_beside('haproxy', 'KILL');
unlink "$proxies->{members}/node1.ini";
$one->reload;
$cluster->soon('check reports proxies that are down', sub {
	my $text = complaints();

	return 3 == grep { $text =~ /^node1: could not .*$_/m } 'HAProxy "tls"', 'HAProxy "unix"', 'PgBouncer';
});
$cluster->is_soon(sub { join ', ', hints_of($two, 'haproxy_unreachable') =~ /HAProxy runs on (.*?),/g }, "127.0.0.1, the primary's node",
	'the verdict of another member reports each HAProxy, with its host');

$proxies->start_pgbouncer;
$one->soon_logs('a missing file is reported', qr/could not reconfigure PgBouncer .*\n.*HINT: +Create or correct .*node1\.ini/, 0);
$cluster->is_soon(sub { is_misrouted($two) }, 't', 'and degrades the verdict of another member');
like(hints_of($two, 'pgbouncer_not_routed'), qr/PgBouncer runs on 127\.0\.0\.1,/, "whose hint names PgBouncer's host");
$proxies->write_member_file($one, @databases);
$cluster->is_soon(sub { $proxies->route('app') }, "$one->{port} open", 'a restarted PgBouncer is pointed at the primary');
$cluster->is_soon(sub { is_misrouted($two) }, 'f', 'and the verdict no longer reports it');
$cluster->wait_for('the flag is cleared', \&is_flag_cleared);

$proxies->start_haproxy(\@nodes, sub { s/level admin/level operator/ });
$one->soon_logs('a socket without the level admin is reported', qr/HAProxy "tls": its socket has level "operator"/, 0);
$cluster->stop_beside('haproxy', 'KILL');
start_haproxy();
$cluster->is_soon(sub { $proxies->servers_up('primary') }, 'node1', 'a restarted HAProxy finds the primary by its health checks');
$cluster->is_soon(sub { hints_of($two, 'haproxy_unreachable') }, '', 'and is no longer a reason');

# What remains of a primary that died between KILL and RESUME, or that paused in another site.
$proxies->console('PAUSE other');
$proxies->console("SET conffile = '" . "$proxies->{members}/./elsewhere.ini" =~ s/'/''/gr . "'");
$cluster->is_soon(sub { $proxies->route('other') }, "$one->{port} open", 'an interrupted change is completed');

# SHOW SERVERS has only IP addresses.  RECONNECT marks connections as RELOAD does those to a previous server.
$one->{config}{pgbouncer}{instances}{other}{server_address} = "localhost:$one->{port}";
$one->write_config;
$proxies->write_member_file($one, @databases);
PatroniCluster::spew("$proxies->{members}/node1.ini",
	PatroniCluster::slurp("$proxies->{members}/node1.ini") =~ s/^other = host=\S+/other = host=localhost/mr);
$one->reload;
$cluster->wait_for('PgBouncer has the host name', sub { ($proxies->console('SHOW DATABASES') // '') =~ /^other\|localhost\|/m });
$cluster->wait_for('the flag is cleared', \&is_flag_cleared);
my $by_name = open_session($proxies->{port}{pgbouncer}, 'password=write dbname=other');
is($by_name->{port}, $one->{port}, 'PgBouncer reaches the primary by its host name');
$proxies->console('RECONNECT other');
$proxies->console("SET conffile = '" . "$proxies->{members}/./node1.ini" =~ s/'/''/gr . "'");
$cluster->wait_for('the flag is cleared again', \&is_flag_cleared);
is(ask($by_name, 'SELECT true'), 't', 'and its clients are not taken for those of a previous server');
close $by_name->{in};

# --- a failover from a host that no longer responds ---

$cluster->set_sync_mode('quorum');
$cluster->wait_until_synchronous;
$cluster->wait_until_streaming;
%sessions = open_sessions($two, $three);
my $query = PatroniCluster::spawn([ 'psql', '-XAtq', '-c', 'SELECT pg_sleep(3600)',
		"host=127.0.0.1 port=$proxies->{port}{pgbouncer} user=writer password=write dbname=app" ], '/dev/null');
$one->wait_for_sql("SELECT count(*) = 1 FROM pg_stat_activity WHERE query ~ '^SELECT pg_sleep'");
$cluster->set_ttl(12);
$one->freeze('all');
my $new = $cluster->wait_for_leader(not => $one);
proxies_lead_to($new, 'failover');
$_->wait_for_more(5) for values %writers;
$cluster->soon('failover: the proxies release the clients of the old primary', sub { waitpid($query, POSIX::WNOHANG()) != 0 });
sessions_survive($new, 'failover', %sessions);
$one->kill9;

$_->stop for values %writers;
is($cluster->lost_writes, 0, 'no acknowledged write is lost');

# --- a port that several processes can share ---

my ($standby) = grep { $_ != $new } $two, $three;
$cluster->stop_beside('pgbouncer', 'KILL');
$proxies->start_pgbouncer('so_reuseport = 1');
$cluster->wait_for('PgBouncer is up', sub { $proxies->console('SHOW VERSION') });
delete $_->{config_directory} for values %{ $standby->{config}{pgbouncer}{instances} };
$standby->reconfigure;
$cluster->is_soon(sub { my $text = complaints(); scalar grep { $text =~ /^$_->{name}: PgBouncer .* has so_reuseport/m } $new, $standby },
	2, 'check reports so_reuseport, with and without config_directory');

done_testing();
