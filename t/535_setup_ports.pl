# run as root
# A cluster from setup uses only the ports that were chosen, also on an added node, in a proxy and in a second site.

use strict;
use warnings;

use PatroniCluster;
use SetupCluster qw(setup_cluster join_node adapt_to_tests);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();

my $cluster = setup_cluster('ports', members => 4, spare => 1, ports => [ 5433, 8010, 2400 ], edit => \&adapt_to_tests);
my ($one, $two, $three, $four) = $cluster->nodes;
my $net = $cluster->{subnet};

sub open_ports { my ($node) = @_; return join ' ', sort($cluster->run_on($node, qw(ss -Hltn)) =~ /:(\d+) /g); }

# --- options ---

my $other = "$four->{directory}/other.yml";

for my $case (
	[ '--port 80', '--port must be between 1024 and 65535' ],
	[ '--rest-port 4294975304', '--rest-port must be between' ],
	[ '--dcs-port 65534', '--dcs-port must be between 1025 and 65533' ],
	[ '--port 8008', 'cannot both use port 8008' ],
	[ '--dcs-port 5433', 'port 5432 is reserved' ],
	[ '--rest-port 2392', 'port 2392 is reserved' ])
{
	like($four->ctl(qw(setup --force --members), $four->{host}, $other, split ' ', $case->[0]), qr/^1 .*$case->[1]/s, "$case->[0] is refused");
}
ok(!-e $other, 'and no file is written');
like($one->ctl(qw(setup --force), $_, 6000), qr/^1 .*already exists.*omit $_ /s, "$_ cannot change an existing file") for qw(--port --rest-port --dcs-port);
like($four->ctl(qw(setup --force --members ::1 --port 6000 --rest-port 6001 --dcs-port 6003), $other),
	qr/Ports: +6000 \(PostgreSQL\), 6001 \(REST API\), 6002 and 6003 \(DCS\)/, 'setup lists the ports for the firewall, also with IPv6');
like($cluster->run_on($four, qw(patroni_supervisor --validate-config), $one->{yaml}), qr/no entry of "members" is this host/, 'a host that is not a member is told so');

# --- the cluster ---

$_->start for $one, $two, $three;
$cluster->wait_for('check passes', sub { $one->ctl('check') =~ /^0 / }, every_ms => 1000);
is(open_ports($_), '2399 2400 5433 8010', "$_->{name} listens on the chosen ports") for $one, $two, $three;
like($one->ctl(qw(dsn --driver libpq)), qr/^0 .*port=5433\b/, 'the connection string has the port');

like($one->ctl(qw(node add), $four->{host}), qr/^0 /, 'a node is added');
like(join_node($one, $four->{host}, $four), qr/^0 /, 'and joins');
is(PatroniCluster::slurp($four->{yaml}), PatroniCluster::slurp($one->{yaml}) =~ s/\Q$one->{directory}\E/$four->{directory}/gr, 'with the file that all nodes share');
$four->start;
$four->wait_for_sql('SELECT true');
like(open_ports($four), qr/^(2399 )?(2400 )?5433 8010\z/, 'it uses no other port');

my $script = $one->ctl(qw(proxy add haproxy), $four->{host}, '--local');

like($script, qr/^0 .*\Q$two->{host}\E:5433\b/s, 'a proxy leads to the chosen port');
unlike($script, qr/[: ](5432|8008)\b/, 'and to no default one');

like($four->ctl(qw(setup --site north --second-site south --members), "$net.11.2,$net.12.2,$net.13.2", '--witnesses', "$one->{host},$net.11.2,$net.21.2"),
	qr/^0 .*ports 5433 and 8010 between the sites, and 2401 and 2402 on/s, 'the added node writes the files of a second site');
like(PatroniCluster::slurp("$four->{directory}/sites/south/main.yml"), qr/\Q$_\E\b/, "its file has $_") for "$net.12.2:2400", "$net.21.2:2402", '0.0.0.0:5433', '0.0.0.0:8010';

done_testing();
