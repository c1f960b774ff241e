# "setup" makes host names work, or refuses them.  A changed list of members is applied or reported.
# run as root

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "this test needs hosts with systemd: $obstacle" if $obstacle;

my $hosts = Hosts->new(pause_s => 1);
my @nodes = (1, 2, 3);
my $file = '/etc/patroni_bgw/main.yml';
my $setup = 'patroni_ctl setup --secure --force --scope demo --memory 256MB';
my $record = '/var/lib/postgresql/patroni_store.2390/member/patroni_peers.json';
my @usual = map { "10.0.0.$_ db$_.example.com db$_ alias$_" } 1 .. 4;

sub set_names { my ($host, @lines) = @_; return $hosts->on($host, 'cat > /etc/hosts', input => join "\n", '127.0.0.1 localhost', @lines, ''); }

# A file outside /etc/patroni_bgw starts nothing.
sub try_setup { my ($options) = @_; return $hosts->run_on(1, "rm -f /root/try*; $setup $options /root/try.yml"); }

for my $host (@nodes)
{
	$hosts->boot($host);
	$hosts->on($host, "hostname db$host && sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf");
	set_names($host, @usual);
}

# --- which form of a name is written ---

for my $case (
	[ 'names that resolve back', 'db1,db2,db3', 'db1 db2 db3', '127.0.1.1 db1', '10.0.0.2 db2', '10.0.0.3 db3' ],
	[ 'aliases', 'alias1,alias2,db3', '10.0.0.1 10.0.0.2 10.0.0.3', @usual ],
	[ 'the own name on the loopback interface', 'db1,db2,alias3', '10.0.0.1 db2.example.com 10.0.0.3', '127.0.1.1 db1', @usual[ 1, 2 ] ])
{
	my ($what, $members, $expected, @lines) = @$case;

	set_names(1, @lines);
	like(try_setup("--members $members"), qr/^0 (?!.*admit)/s, "setup accepts $what");
	is(join(' ', $hosts->on(1, 'cat /root/try.yml') =~ /^  - "(.*)"$/mg), $expected, "and writes $expected");
}
set_names(1, @usual[ 0, 1 ], 'fd00::3 db3');
like(try_setup('--members db1,db2,db3'), qr/^0 .*db3 on fd00::3.*Warning: "members" mixes IPv4 and IPv6/s, 'a name for IPv6 gets its address');

# --- nodes that could not work ---

set_names(1, @usual);
like(try_setup('--members db1,db2,absent'), qr/^0 .*Warning: could not resolve host name "absent"/s, 'another host may enter DNS later');
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^0 .*Warning: could not resolve host name "absent"/s, 'also with a copied file');
set_names(1, @usual[ 1, 2 ]);
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^1 .*Error: could not resolve host name "db1/s, "this host's name must resolve");
like(try_setup('--members db1,db2,db3'), qr/^1 .*could not resolve host name "db1"/s, 'also for a new file');
is($hosts->on(1, 'find /root -name "try*"'), '', 'which is not written then');
set_names(1, @usual);
like(try_setup('--members db1,db2,alias2'), qr/^1 .*are the same host/s, 'so are two names of one host');
like(try_setup('--members 127.0.0.1,db2,db3'), qr/^1 .*could not reach this host/s, 'and a loopback address among other hosts');
$hosts->on(1, 'mkdir /small && mount -t tmpfs -o size=16M tmpfs /small');
like(try_setup("--members db1 --$_-dir /small/$_"), qr/^1 .*Error: only 16 MB are free/s, "and a $_ directory without space") for qw(data wal dcs);
$hosts->on(1, 'install -D /dev/null /var/lib/patroni_bgw/etcd-10.0.0.1:2390.initialized');
like($hosts->run_on(1, "$setup --members 10.0.0.1"), qr/^1 .*Error: this host has been part of a cluster/s, 'and the marker of a former cluster');
$hosts->on(1, 'rm -r /var/lib/patroni_bgw');

try_setup('--members db1,db2,db3');
$hosts->edit(1, '/root/try.yml', sub { s/[.]example[.]com//g });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^1 .*Error: pg_hba.conf will not admit member "db2"/s, 'a copied file with short names is refused');
$hosts->edit(1, '/root/try.yml', sub { s{[{]members[}]}{10.0.0.0/24} });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^0 (?!.*admit)/s, 'unless another rule admits the members');
$hosts->edit(1, '/root/try.yml', sub { s/db1/alias1/g });
my ($advice) = $hosts->run_on(1, 'patroni_ctl setup /root/try.yml') =~ /^1 .*add "(self_addr: .*?)"/s;
$hosts->edit(1, '/root/try.yml', sub { s/^(raft:.*)/$1\n  $advice/m });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^0 /, 'the hint for an alias in a copied file works');
$hosts->edit(1, '/root/try.yml', sub { s/self_addr: alias1/self_addr: db2/ });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^0 .*Warning: raft.self_addr is "db2/s, "another host's name in self_addr is reported");
$hosts->edit(1, '/root/try.yml', sub { s/db2/10.0.0.2/g });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^1 .*Error: raft.self_addr .* not an address of this host/s, 'its address is refused');
$hosts->edit(1, '/root/try.yml', sub { s/^(raft:.*)/$1\n  bind_addr: 10.0.0.1:2390/m });
like($hosts->run_on(1, 'patroni_ctl setup /root/try.yml'), qr/^0 (?!.*self_addr)/s, 'unless it is forwarded to bind_addr');

try_setup('--members alias1,alias2,alias3');
my $names = 'openssl x509 -in /root/try-node.pem -noout -ext subjectAltName';
like($hosts->run_on(1, $names), qr/DNS:alias1\b/, 'the certificate has the name that was given');
like($hosts->run_on(1, "patroni_ctl -c /root/try.yml renew-certificate; $names"), qr/Wrote .*DNS:alias1\b/s, 'and keeps it when it is renewed');

# --- a cluster with short names ---

$hosts->on(1, "$setup --members db1,db2,db3");
for my $host (2, 3)
{
	$hosts->copy(1, '/etc/patroni_bgw/main.*', $host, '/etc/patroni_bgw');
	$hosts->on($host, 'patroni_ctl setup --force');
}
$hosts->soon('short names give a healthy cluster', qr/\| db3 +\| db3.example.com .*Health: healthy \(3 of 3/s, 1, 'patroni_ctl list');
$hosts->soon("db$_ has recorded etcd's addresses", qr/^0 /, $_, "cat $record") for @nodes;

# --- changed members ---

my $original = $hosts->on(1, "cat $file");
my $store_log = 'journalctl -o cat -u patroni_store@main';

$hosts->edit(1, $file, sub { s/db([23]).example.com/10.0.0.1$1/g });
like($hosts->run_on(1, 'patroni_ctl setup --force'), qr/^1 .*Error: "members" does not match etcd's data/s, 'setup refuses a list without a quorum');
unlike($hosts->run_on(1, $store_log), qr/does not match/, 'patroni_store has had nothing to report');
$hosts->on(1, 'systemctl reload patroni_store@main');
$hosts->soon('after a reload it reports that list', qr/WARNING: +"members" does not match etcd's data/, 1, $store_log);
$hosts->on(1, "cat > $file", input => "$original\n");

for my $host (@nodes)
{
	$hosts->edit($host, $file, sub { s/db(\d).example.com/10.0.0.$1/g });
	like($hosts->run_on($host, 'patroni_ctl setup --force'), qr/^0 .*Warning: "members" does not match/s, "setup on db$host reports addresses in place of names");
}
like($hosts->run_on(1, 'patroni_ctl store repair --force'), qr/^1 .*it is the same server as/s, 'a repair removes none of them');
$hosts->on($_, 'systemctl stop patroni_store@main') for @nodes;
$hosts->on($_, 'systemctl start patroni_store@main') for @nodes;
$hosts->soon('the DCS has a quorum at the new addresses', qr/^0 (?!.*example)/s, 1, 'patroni_ctl store');
$hosts->on($_, 'systemctl restart patroni_supervisor@main') for @nodes;
$hosts->soon('the cluster is healthy', qr/^0 (?!.*example).*Health: healthy \(3 of 3/s, 1, 'patroni_ctl list');

like($hosts->run_on(1, 'patroni_ctl node add db4'), qr/^0 .*node export db4 \| ssh db4.example.com /s, '"node add" completes a short name too');

done_testing();
