# run as root
# "setup --existing" and "proxy add" admit no client that was rejected before, and commits wait as they did.

use strict;
use warnings;

use PatroniCluster;
use PlainServer qw(pg_ctl init_plain append_to);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';

# --- setup --existing ---

my $plain = PatroniCluster->new('closed', namespaces => 1, members => 3);
$plain->{option}{commands} = { timeout => 240, environment => { PGHOST => $plain->{sockets} } };
my ($one, $two) = my @nodes = $plain->nodes;

$_->{yaml} = "$one->{directory}/main.yml" for @nodes;

# Restart the server with these parameters, and run setup without the files of an earlier run.
sub attach
{
	my ($listen, $names, @options) = @_;

	append_to($one, 'postgresql.conf', "listen_addresses = '$listen'\nsynchronous_standby_names = '$names'\n");
	pg_ctl($one, 'restart');
	unlink glob "$one->{directory}/main*";
	return $one->ctl(qw(setup --existing --force --scope demo --port), $one->{port}, '--members', join(',', map { $_->{host} } @nodes), @options);
}

sub settings_on { my ($node) = @_; return $plain->run_on($node, qw(patroni_supervisor --print), $node->{yaml}); }

init_plain($one);
# There is no standby that could confirm the new roles.
append_to($one, 'postgresql.conf', "synchronous_commit = local\n");

like(attach('localhost', ''), qr/^1 .*does not listen on \Q$one->{host}\E.*listen_addresses/s, 'a server that the members cannot reach is refused');
like(attach("localhost, $one->{host}", 'ANY 2 (*)'), qr/^0 .*All members keep synchronous_standby_names/s, 'one with a list of addresses is accepted');
like(settings_on($_), qr/listen: "localhost,\Q$_->{host}\E:$one->{port}"/, "$_->{name} listens on its own address only") for $one, $two;
like(settings_on($two), qr/^(?=.*synchronous_standby_names: "ANY 2 \(\*\)")(?=.*synchronous_mode: "?(?:off|false))/s, "the owner's standby names stay in force");

$one->edit(sub { s/localhost,\{host\}/*/ });
like($one->ctl(qw(setup --existing --force)), qr/^1 .*would open 0\.0\.0\.0/s, "a file with more addresses than the server's is refused");

like(attach('*', 'FIRST 2 (a, b, c)'), qr/^1 .*standbys get new names.*--synchronous yes/s, 'names that no standby will have are refused');
like(attach('*', 'FIRST 2 (a, b, c)', qw(--synchronous yes)), qr/^0 /, '... unless the cluster is to choose the standbys');
like(settings_on($two), qr/^(?=.*synchronous_node_count: 2 )(?=.*synchronous_mode_strict: true)(?=.*listen: "\*:)/s, '... as many, and without a commit alone');
pg_ctl($one, 'stop');

# --- proxy add ---

my $cluster = PatroniCluster->new('proxy', members => 1, dcs => { LONG_LEASE }, config => sub { $_[1]{restapi}{allowlist} = ['127.0.0.0/8'] });
$cluster->start;
my $node = $cluster->settle;
my @own_rules = @{ $node->{config}{postgresql}{pg_hba} };
my $n_calls = 0;

# What "proxy add" says with these further rules.  The proxy is new, and has a loopback address on which nothing listens.
sub add_proxy
{
	my ($rules, @options) = @_;
	my $host = '127.0.77.' . ++$n_calls;

	$node->{config}{postgresql}{pg_hba} = [ "# call $n_calls", @own_rules, map { "host $_" } @$rules ];
	$node->reconfigure;
	$node->wait_for_sql("SELECT pg_read_file('pg_hba.conf') ~ '# call $n_calls\\n'");
	my ($status, undef, $messages) = $cluster->patroni_ctl({ config => $node->{yaml} }, qw(proxy add haproxy), $host, @options);

	return $messages =~ /\(--clients\): (.*)/ && $status == 0 ? join ' ', grep { !/^(?:127\.|::1)/ } split ' ', $1 : "$status $messages";
}

is(add_proxy([ 'all all 192.0.2.9/32 reject', 'all all 192.0.2.0/28 md5' ]), '192.0.2.0/29 192.0.2.8/32 192.0.2.10/31 192.0.2.12/30',
	'a rejected host is left out of its network');
is(add_proxy([ 'all all 192.0.2.0/24 reject', 'all all 192.0.2.0/28 md5', 'all all 2001:db8::/33 reject', 'all all 2001:db8::/32 md5' ]),
	'2001:db8:8000::/33', 'so are whole networks, also with IPv6');
is(add_proxy([ 'all all 192.0.2.0/28 md5', 'all all all reject' ]), '192.0.2.0/28', 'a later rule has no effect');
is(add_proxy([ 'all postgres all reject', 'all all 192.0.2.0/28 md5' ]), '192.0.2.0/28', 'nor has one that PostgreSQL applies to the proxy too');

my @for_some = ('hr all 192.0.2.9/32 reject', 'all all 192.0.2.0/28 md5');
like(add_proxy(\@for_some), qr/^1 .*cannot enforce line \d+.*--clients/s, 'a rule that rejects a host from one database needs --clients');
is(add_proxy(\@for_some, qw(--clients 192.0.2.0/29)), '192.0.2.0/29', '... which is obeyed');
like(add_proxy([ 'all all guest.invalid reject', 'all all 192.0.2.0/28 md5' ]), qr/^1 .*cannot enforce.*host name/s, 'so does a rejected host name');
like(add_proxy([ 'all all 126.0.0.0/7 md5', 'reports all 192.0.2.0/28 md5' ]), qr/^1 .*cannot enforce.*fewer databases/s,
	'and a network that would gain databases');
is(add_proxy([ 'shop all 126.0.0.0/7 md5', 'all all 192.0.2.0/28 md5' ]), '126.0.0.0/7 192.0.2.0/28', 'but not one that has more than the proxy');
like(add_proxy([]), qr/^1 .*names no clients.*--clients/s, 'without any rule for clients, the proxy does not admit everybody');

done_testing();
