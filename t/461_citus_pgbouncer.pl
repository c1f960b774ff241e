# run alone
# Switchovers of Citus workers behind PgBouncer cause no error for writers or readers, on any node.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
my ($haproxy, $pgbouncer) = map { PatroniCluster::program($_) } qw(haproxy pgbouncer);
plan skip_all => 'pgbouncer or haproxy is not installed' if !$pgbouncer || !$haproxy;

my $n_switchovers = $ENV{PATRONI_TEST_LONG} ? 10 : 2;
my %port = map { $_ => { haproxy => PatroniCluster::free_port, pgbouncer => PatroniCluster::free_port } } 1, 2;
my $citus = CitusCluster->new('pgbouncer', dcs => { LONG_LEASE, ttl => 120, retry_timeout => 30 }, config => sub {
	my ($node, $config) = @_;
	my $pooler = $port{ $node->{group} } or return;

	$config->{tags}{citus_pooler} = "127.0.0.1:$pooler->{pgbouncer}";
	$config->{pgbouncer} = {
		username => 'patroni', password => 'console',
		# for a busy machine
		connect_timeout => 5, pause_timeout => 40, resume_timeout => 120, check_interval => 2,
		instances => { citus => { host => '127.0.0.1', port => $pooler->{pgbouncer}, database => 'citus', probe_database => 'citus_probe' } },
	};
});
my $certificate = PatroniCluster::make_certificate("$citus->{base}/pooler");

# HAProxy and PgBouncer as docs/citus.md sets them up.
sub start_pooler
{
	my ($number) = @_;
	my @nodes = $citus->group($number)->nodes;
	my $servers = join '', map { "    server $_->{name} $_->{host}:$_->{port} check port $_->{rest_port}\n" } @nodes;
	my $directory = PatroniCluster::make_directory("$citus->{base}/pooler$number");
	my $server = "host=127.0.0.1 port=$port{$number}{haproxy} dbname=citus";

	PatroniCluster::spew("$directory/haproxy.cfg", <<"END_OF_TEXT");
defaults
    mode tcp
    timeout connect 30s
    timeout client 30m
    timeout server 30m
    timeout check 30s
listen primary
    bind 127.0.0.1:$port{$number}{haproxy}
    option httpchk OPTIONS /primary
    http-check expect status 200
    retries 0
    default-server inter 100ms fall 1 rise 1
$servers
END_OF_TEXT
	PatroniCluster::spew("$directory/users.txt", qq("patroni" "console"\n"postgres" "$nodes[0]{passwords}{superuser}"\n));
	PatroniCluster::spew("$directory/pgbouncer.ini", <<"END_OF_TEXT");
[databases]
citus = $server
citus_probe = $server user=postgres pool_size=1
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $port{$number}{pgbouncer}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = $directory/users.txt
admin_users = patroni
pool_mode = transaction
server_login_retry = 0.02
server_tls_sslmode = prefer
client_tls_sslmode = prefer
client_tls_cert_file = $certificate.crt
client_tls_key_file = $certificate.key
END_OF_TEXT
	$citus->run_beside("haproxy$number", [ $haproxy, '-db', '-f', "$directory/haproxy.cfg" ]);
	$citus->run_beside("pgbouncer$number", [ $pgbouncer, "$directory/pgbouncer.ini" ]);
	return;
}

start_pooler($_) for 1, 2;
$citus->start;
$citus->wait_for_metadata;
for my $number (0 .. 2)
{
	my $leader = $citus->group($number)->leader;

	$citus->is_soon(sub {
		$leader->sql('SELECT poolinfo FROM pg_dist_poolinfo JOIN pg_dist_node USING (nodeid) ORDER BY groupid', database => 'citus');
	}, join("\n", map { 'host=127.0.0.1 port=' . ($_ == $number ? $leader->{port} : $port{$_}{pgbouncer}) . " dbname=''" } 1, 2),
		"group $number has the poolers of the other groups");
}
$citus->wait_for('all members are registered', sub { $citus->coordinator_sql('SELECT count(*) FROM pg_dist_node') == 6 });
$citus->coordinator_sql(<<'END_OF_SQL');
SET citus.shard_count = 2;
CREATE TABLE entry (id int, client text);
SELECT create_distributed_table('entry', 'id');
END_OF_SQL
my %id = map { $_ => $citus->coordinator_sql(
	"SELECT min(id) FROM generate_series(1, 20) id JOIN pg_dist_placement ON shardid = get_shard_id_for_distribution_column('entry', id) WHERE groupid = $_") } 1, 2;

# --- clients: on the coordinator, and on each worker through its PgBouncer ---

my %address = (0 => $citus->group(0)->leader->{port}, map { $_ => $port{$_}{pgbouncer} } 1, 2);
my %statement = (
	'writer-1' => "INSERT INTO entry VALUES ($id{1}, 'NAME') RETURNING 'ok'",
	'writer-2' => "INSERT INTO entry VALUES ($id{2}, 'NAME') RETURNING 'ok'",
	'writer-both' => "INSERT INTO entry VALUES ($id{1}, 'NAME'), ($id{2}, 'NAME') RETURNING 'ok'",
	'reader' => "SELECT 'ok', count(*) FROM entry WHERE client = 'nobody'",
);
my @clients;

# psql repeats the statement until it fails.
sub start_client
{
	my ($number, $kind) = @_;
	my $name = "$kind-on-$number";
	my $script = "$citus->{base}/$name.sql";

	PatroniCluster::spew($script, ($statement{$kind} =~ s/NAME/$name/gr) . " \\watch 0.2\n");
	local $ENV{PGPASSWORD} = ($citus->nodes)[0]{passwords}{superuser};
	$citus->run_beside($name, [ 'psql', '-XAtq', '-f', $script, "host=127.0.0.1 port=$address{$number} user=postgres dbname=citus" ]);
	push @clients, $name;
	return;
}

sub output_of { my ($name) = @_; return PatroniCluster::slurp($citus->log_beside($name)); }
sub answers_of { my ($name) = @_; return scalar(() = output_of($name) =~ /^ok\b/mg); }
sub complaints { return join '', map { output_of($_) =~ /^(?!ok\b)(.+\n)/mg } @clients; }

sub wait_for_clients
{
	my %before = map { $_ => answers_of($_) } @clients;

	return $citus->wait_for('all clients continue', sub { complaints() ne '' || !grep { answers_of($_) < $before{$_} + 4 } @clients });
}

for my $number (0 .. 2)
{
	start_client($number, $_) for sort keys %statement;
}
wait_for_clients();

for my $round (1 .. $n_switchovers)
{
	my $group = $citus->group(2 - $round % 2);
	my ($next) = $group->standbys;

	$group->wait_until_synchronous;
	$group->switch_to($next);
	$citus->wait_for_metadata;
	wait_for_clients();
	$group->wait_until_published;
	is(complaints(), '', "switchover $round: none of " . @clients . ' clients has seen an error') or last;
}

for my $name (grep { /^writer/ } @clients)
{
	my $n_acknowledged = answers_of($name);

	cmp_ok($citus->coordinator_sql("SELECT count(*) FROM entry WHERE client = '$name'"), '>=', $n_acknowledged, "no row of $name is lost");
}
$citus->stop_beside($_) for @clients;

done_testing();
