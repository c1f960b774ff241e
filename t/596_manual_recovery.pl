# The procedures of docs/recover.md bring the quick start's cluster back with its data.
# They are run only with PATRONI_TEST_LONG=1; otherwise only their syntax is checked.
# run as root

use strict;
use warnings;

use ManualCluster qw(create_cluster expect_nodes page section fetch follow sql leader settle move_leader_off);
use PatroniCluster;
use Test::More;

# blocks of output and of settings are no commands
my $commands = PatroniCluster::slurp('docs/recover.md') =~ s/^ *```text\n.*?```//msgr =~ s/\n\n {4,}\w+:\s.*?(?=\n\n)//sgr;

is((PatroniCluster::run_command([ 'sh', '-nc', $_ ]))[0], 0, "syntax of: $_") for $commands =~ /^ {4,}(\S.*)/mg;
if (!$ENV{PATRONI_TEST_LONG})
{
	done_testing();
	exit;
}

my $hosts = create_cluster();

sub promote_alone
{
	my ($host) = @_;

	$hosts->wait_for("host $host is listed, and no leader", sub {
		($hosts->try_on($host, fetch('patroni_ctl list')))[1] =~ /\A(?!.*Leader).*\| 10\.0\.0\.$host [^\n]*\| running/s;
	});
	return like(follow($host, 'patroni_ctl failover', add => '--force'), qr/Successfully failed over/, "host $host is promoted");
}

$hosts->on(3, 'patroni_ctl rotate-password all --force');
settle();
move_leader_off(3);
sql(leader(), 'CREATE TABLE commits AS SELECT 1');
$hosts->wait_for('host 3 has the commit', sub { sql(3, q{SELECT to_regclass('commits')}) });
$hosts->discard($_) for leader() == 1 ? (1, 2) : (2, 1);

section('recover', 'Most nodes are lost');

my $stop_supervisor = fetch('systemctl stop');

for my $host (1, 2)
{
	my ($files, $directory) = fetch('scp') =~ /^scp (\S+) 10\.0\.0\.2:(\S+)$/ or die 'unexpected scp command';
	my ($pack, $unpack) = split /\| ssh 10\.0\.0\.2/, fetch('tar');

	$hosts->boot($host);
	$hosts->copy(3, $files, $host, $directory);
	$hosts->on($host, "base64 -d | $unpack", input => $hosts->on(3, "$pack | base64"));
	follow(3, 'ssh', replace => [ '10.0.0.2', "10.0.0.$host" ]);
	$hosts->on($host, $stop_supervisor);
}

section('recover', 'The DCS has lost its data');
$hosts->wait_for('two DCS servers are empty', sub { ($hosts->try_on(3, fetch('patroni_ctl store')))[1] =~ /(?:\| empty .*){2}/s });

my @new_dcs = ('systemctl stop patroni_supervisor@main &&', 'systemctl stop patroni_store', 'mv', 'rm', 'systemctl start --no-block');
my @commands = map { fetch($_) } @new_dcs;

section('recover', 'Most nodes are lost');
is_deeply([ map { fetch($_) } @new_dcs ], \@commands, 'both procedures create the DCS with the same commands');
follow(3, $new_dcs[0]);
for my $host (1 .. 3)
{
	follow($host, $_) for 'systemctl stop patroni_store', 'rm';
}
follow(3, 'mv');
follow($_, 'systemctl start --no-block') for 1 .. 3;
promote_alone(3);
follow($_, 'systemctl start patroni_supervisor') for 1, 2;
settle();
is(sql($_, 'TABLE commits'), 1, "host $_ has the data") for 1 .. 3;
like($hosts->on(1, 'patroni_ctl show-config'), qr/^ttl: 15$/m, 'the dynamic configuration is kept');

# Host 3 was the primary, and a standby takes its place.
section('recover', 'Running without a DCS');
my $pg_ctl = 'runuser -u postgres -- /usr/lib/postgresql/' . Hosts::major() . '/bin/pg_ctl';

$hosts->on($_, 'systemctl stop patroni_store@main') for 1 .. 3;
$hosts->on(3, 'systemctl stop patroni_supervisor@main');
like(follow($_, 'runuser -u postgres -- psql'), qr{\d \| 0/}, "host $_ shows its position") for 1, 2;
follow($_, 'systemctl disable') for 1 .. 3;
follow(1, "$pg_ctl $_") for qw(start promote);
sql(1, 'INSERT INTO commits VALUES (2)');
$hosts->on($_, 'systemctl start --no-block patroni_store@main') for 1 .. 3;
$hosts->wait_for('the DCS is back', sub { ($hosts->try_on(1, 'patroni_ctl store'))[0] == 0 });
follow(1, $_) for "$pg_ctl stop", 'systemctl enable';
promote_alone(1);
follow($_, 'systemctl enable') for 2, 3;
settle();
is(sql($_, 'TABLE commits'), "1\n2", "host $_ has what was written without a DCS") for 1 .. 3;

section('recover', 'Changing all addresses');
follow($_, 'systemctl disable --now patroni_supervisor') for 3, 2, 1;
for my $host (1 .. 3)
{
	follow($host, $_) for 'systemctl disable --now patroni_store', 'mv', 'rm';
}
my $members = fetch('members:');

for my $host (4 .. 6)
{
	$hosts->change_address($host - 3, $host);
	$hosts->edit($host, '/etc/patroni_bgw/main.yml', sub { s/^members:.*\n(?: +-.*\n)+/$members/m });
	follow($host, 'patroni_ctl setup');
}
expect_nodes(4 .. 6);
settle();
is(sql($_, 'TABLE commits'), "1\n2", "host $_ has the data at its new address") for 4 .. 6;
is(page('recover')->left_out, '', 'no command of the page is left out');

done_testing();
