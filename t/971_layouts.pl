# run as root
# Members with three layouts of files and units move to the built-in DCS as the manual says, and survive a power failure.

use strict;
use warnings;

use Hosts;
use ManualPage;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "this test needs hosts with systemd: $obstacle" if $obstacle;

my $hosts = Hosts->new;
my $major = Hosts::major();
my $page = ManualPage->new('docs/dcs.md', $major);
my %unit = (1 => 'patroni_supervisor@main', 2 => 'patroni', 3 => 'patroni@config');
my %file = (1 => '/etc/patroni_bgw/main.yml', map { $_ => '/etc/patroni/config.yml' } 2, 3);
my $psql = 'cd /; runuser -u postgres -- psql -XAtq -h /run/postgresql -p 5432';

sub step { my ($start) = @_; return $page->fetch('Moving to the built-in DCS', $start); }

sub is_healthy { my ($what, $count) = @_; return $hosts->soon($what, qr/^0 .*Members: $count, problems: 0/s, 2, 'patroni_ctl check || { sleep 2; false; }'); }

# What the compatibility package installs for one of its units.
sub install_unit
{
	my ($host, $name, $path) = @_;
	my $text = join "\n", map { (PatroniCluster::run_command([ 'compat/unit.sh', @$_ ]))[1] } [ $path, '/etc/patroni/env.conf' ], [];

	return $hosts->on($host, "mkdir -p /etc/patroni; ln -sf patroni_supervisor /usr/bin/patroni; cat > /lib/systemd/system/$name.service; systemctl daemon-reload",
		input => $text =~ s{\@BINDIR\@}{/usr/bin}r =~ s{\@DOCDIR\@}{/usr/share/doc}r . "\n");
}

for my $host (1 .. 3)
{
	$hosts->boot($host);
	$hosts->on($host, 'rm -rf /etc/patroni /lib/systemd/system/patroni.service /lib/systemd/system/patroni@.service');
}
install_unit(2, 'patroni', $file{2});
$hosts->on(2, 'echo 3.0.2 > /etc/patroni_bgw/replaced-patroni');
$hosts->on(1, q{printf 'ETCD_%s_CLIENT_URLS=http://10.0.0.1:2379\n' LISTEN ADVERTISE >> /etc/default/etcd; install -d -o etcd /var/lib/etcd; systemctl start etcd});
my $method = qq{#!/bin/sh\nexec /usr/lib/postgresql/$major/bin/pg_basebackup -c fast -h 10.0.0.1 -U replicator -D /var/lib/postgresql/$major/demo\n};

for my $host (1, 2)
{
	$hosts->on($host, 'install /dev/stdin /usr/local/bin/clone', input => $method);
	$hosts->on($host, "cat > $file{$host}; patroni_ctl setup --force $file{$host}", input => <<"END_OF_TEXT");
scope: demo
name: node$host
etcd3:
  host: 10.0.0.1:2379
restapi: {listen: '0.0.0.0:8008', connect_address: '10.0.0.$host:8008', authentication: {username: admin, password: secret}}
bootstrap:
  dcs: {ttl: 30, loop_wait: 3, retry_timeout: 10, synchronous_mode: quorum, postgresql: {use_pg_rewind: true}}
  initdb: [data-checksums, wal-segsize: 1]
postgresql:
  listen: 0.0.0.0:5432
  connect_address: 10.0.0.$host:5432
  bin_dir: /usr/lib/postgresql/$major/bin
  data_dir: /var/lib/postgresql/$major/demo
  authentication: {superuser: {username: postgres, password: secret}, replication: {username: replicator, password: secret}}
  pg_hba: [local all all peer, 'host all,replication all 0.0.0.0/0 scram-sha-256']
  create_replica_methods: [own]
  own: {command: /usr/local/bin/clone}
END_OF_TEXT
	$hosts->soon("setup starts $unit{$host}", qr/^0 enabled\n1/, $host, "systemctl is-enabled $unit{$host}; $psql -c 'SELECT 1'");
}
is($hosts->on(2, 'stat -c %U:%a /etc/patroni/config.backup'), 'postgres:600', "under Patroni's unit, the member can record its repository");

# --- a new node ---

$hosts->on(2, 'patroni_ctl node add 10.0.0.3 --name node3');
my @join = (3, 'patroni_ctl node join', input => $hosts->on(2, 'patroni_ctl node export node3'));

like($hosts->run_on(@join), qr/^1 .*Install the package patroni-bgw-compat/s, 'a new node is told to install the package');
install_unit(3, 'patroni@', '/etc/patroni/%i.yml');
like($hosts->run_on(@join), qr{^1 .*"/usr/local/bin/clone" is not installed}s, 'and the replica method');
$hosts->on(3, 'install /dev/stdin /usr/local/bin/clone', input => $method);
like($hosts->run_on(@join), qr/^0 .*Started/s, 'then it is started');
like($hosts->on(3, "cat $file{3}"), qr/^compat_version: .?3[.]0[.]2/m, 'with the version of Patroni that the others have replaced');
is_healthy('it has joined', 3);

# --- the move ---

my $started = $hosts->on(1, "$psql -c 'CREATE TABLE kept AS SELECT 7' -c 'SELECT pg_postmaster_start_time()'");

like($hosts->run_on(1, step('patroni_ctl store start')), qr/^1 .*pending: true/s, 'store start needs the settings');
like($hosts->run_on(1, step('patroni_ctl store move')), qr/^2 .*raft.pending/s, 'store move needs them too');
for my $host (1 .. 3)
{
	$hosts->on($host, "(echo; cat) >> $file{$host}", input => step('members:') =~ s/CHANGE_ME/0123456789abcdef/r . "  min_timeout: 3\n");
	like($hosts->run_on($host, step('patroni_ctl store start')), qr/^0 Success/, "host $host starts its DCS server");
}
$hosts->on(3, "systemctl restart $unit{3}");
is_healthy('a member that restarts stays in the old DCS', 3);
$hosts->on(1, 'systemd-run --unit move -p StandardOutput=append:/root/move ' . step('patroni_ctl store move') . ' --force');
$hosts->soon('the keys are copied', qr/remove the section of the old DCS/, 1, 'cat /root/move');
for my $host (3, 2, 1)
{
	# One operator forgets the second line.
	$hosts->edit($host, $file{$host}, sub { s/^etcd3:\n.*\n//m; s/^  pending:.*\n//m if $host != 2 });
	$hosts->on($host, step('systemctl reload') =~ s/\S+$/$unit{$host}/r);
}
$hosts->soon('the move ends', qr/^Success: the cluster is in the new DCS\s*$/m, 1, 'cat /root/move');
$hosts->on(1, 'systemctl stop etcd');
is_healthy('the old DCS is not needed', 3);
is($hosts->on(1, "$psql -c 'SELECT pg_postmaster_start_time()'"), $started, 'the primary has run all the time');
like($hosts->run_on(2, 'patroni_ctl node list -f tsv'), qr/^0 (?:.*\nnode\d\t.*yes){3}/, 'all nodes vote');

like($hosts->run_on(1, 'systemctl disable patroni_store@main; patroni_ctl check'), qr/^0 .*does not start at boot\n[^\n]*store start/s, 'check warns of a DCS that is only started');
$hosts->check_reports(1, 'dcs_not_enabled');
unlike($hosts->run_on(1, 'patroni_ctl store start; patroni_ctl check'), qr/Error|start at boot|was updated/, 'its hint ends that');
like($hosts->run_on(2, "cd /usr/lib/postgresql/$major/bin; cp postgres new; mv new postgres; patroni_ctl check"), qr/^0 .*runs the former program [(]node2[)]/s,
	'check names a member whose server was updated');
$hosts->check_reports(2, 'server_updated');

$hosts->power_off($_) for 1 .. 3;
$hosts->boot($_) for 1 .. 3;
is_healthy('the cluster returns after a power failure', 3);
is($hosts->on(3, "$psql -c 'TABLE kept'"), 7, 'with its data');
like($hosts->run_on(2, 'patroni_ctl rotate-password replication --force'), qr/^0 /, 'a password can be rotated');
is_healthy('patroni_ctl uses the new one', 3);
my $standby = $hosts->on(2, "$psql -c 'SELECT pg_is_in_recovery()'") eq 't' ? 2 : 3;

my $yaml = '/etc/patroni/config.yaml';

$hosts->on($standby, "cp -p $file{$standby} $yaml; sed -i 's/[.]yml/.yaml/' \$(systemctl show -P FragmentPath $unit{$standby}); systemctl daemon-reload");
like($hosts->run_on($standby, "patroni_ctl -c $yaml store start && systemctl show -P ExecStart patroni_store\@config"), qr/^0 .*patroni_store \Q$yaml\E /s, 'the file may end in .yaml');
like($hosts->run_on($standby, "patroni_ctl -c $yaml detach --force; systemctl is-enabled $unit{$standby}"), qr/is a plain standby now.*^disabled/ms, "detach disables Patroni's unit");
like($hosts->run_on($standby, 'patroni_ctl store'), qr/^0 /, 'the DCS server does not depend on that unit');

done_testing();
