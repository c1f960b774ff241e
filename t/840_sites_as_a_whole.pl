# "setup --second-site" carries encrypted backups over, "check" and "site-switchover" report what a site change would break,
# and the passwords of two sites and their witness DCS are changed as the manual says.
# run as root

use strict;
use warnings;

use Hosts;
use PasswordsByHand;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the procedures of the manual need hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $hosts = Hosts->new(pause_s => 1);
my ($north, $south, $third) = (1, 2, 3);
my ($etc, $repository) = qw(/etc/patroni_bgw /srv/backups);
my $second_site = 'patroni_ctl setup --site north --second-site south --automatic-site-failover --members 10.0.0.2 --witness-dcs 10.0.0.1,10.0.0.2,10.0.0.3';
my $witness = "patroni_ctl setup --witness --force $etc/witness.yml";

# A site of one node has no standby.
my $is_ready = qr/no standby can take over.*problems: 1\b/s;

sub install
{
	my ($files, $host) = @_;

	$hosts->on($host, 'rm -rf copy; mkdir copy');
	$hosts->copy($north, "$etc/sites/$files", $host, '/root/copy');
	return $hosts->on($host, "cp copy/* $etc");
}

sub reconfigure
{
	my ($host, $change) = @_;

	$hosts->edit($host, "$etc/main.yml", $change);
	return $hosts->on($host, 'systemctl reload patroni_supervisor@main');
}

sub declined_switchover { my ($host) = @_; return $hosts->run_on($host, 'patroni_ctl site-switchover', input => "n\n"); }

$hosts->boot($_) for $north, $south, $third;
$hosts->on($_, "install -d -o postgres $repository") for $north, $south;
$hosts->on($north, "patroni_ctl setup --secure --scope demo --members 10.0.0.1 --clients 10.0.0.100/32 --backup-repository $repository --encrypt --force");
$hosts->soon('the first site is initialized', qr/ttl:.*\tLeader\trunning/s, $north, 'patroni_ctl show-config; patroni_ctl list -f tsv');
# time limits for a busy machine
$hosts->on($north, 'patroni_ctl edit-config --force -s ttl=60 -s loop_wait=1 -s retry_timeout=20 -s heartbeat_timeout=25s');

# --- setting up, after an attempt that was given up ---

$hosts->on($north, $second_site);
install('witness.yml', $third);
like($hosts->run_on($third, $witness), qr/^0 .*Started\./s, 'a host of the witness DCS is started');
$hosts->soon('its server runs', qr/^0/, $third, 'ls /var/lib/postgresql/patroni_store.2392/ca.crt');
install('north/main.yml', $north);
$hosts->edit($north, "$etc/main.yml", sub { s/^multisite:\n(?: .*\n)*//m });
like($hosts->run_on($north, "rm -r $etc/sites; $second_site"), qr/^0 .*same backup settings/s, 'the files are written again');
is($hosts->on($north, "grep -c 10.0.0.2/32 $etc/sites/north/main.yml $etc/sites/south/main.yml -h"), "1\n0", 'without a second line in pg_hba');
install('witness.yml', $_) for $north, $south, $third;

my ($refusal) = $hosts->run_on($third, $witness) =~ /^1 (?!.*Started).*is running with another password.*instead: ([^\n]*)/s;

ok($refusal, 'the server with the earlier password is not taken for started') or $hosts->give_up($hosts->run_on($third, $witness));

my $marker = $refusal =~ s/.* //r;

$hosts->on($third, "install -d -o postgres /var/lib/postgresql/patroni_store.2392/member; touch $marker; $refusal; touch $marker");
like($hosts->run_on($third, $witness), qr/^0 (?!.*Started).*is waiting.*rm \Q$marker\E/s, 'nor is one that has lost its data');
$hosts->on($third, "rm $marker");
$hosts->on($_, $witness) for $north, $south;
$hosts->soon('the witness DCS is up', qr/^0 .*leader/s, $north, "patroni_ctl -c $etc/witness.yml store");
like($hosts->run_on($third, $witness), qr/^0 /, 'setup can be repeated with the same password');
install('north/main.yml', $north);
$hosts->on($north, 'patroni_ctl reload demo --force');
install('south/*', $south);
$hosts->on($south, 'patroni_ctl setup --force');
$hosts->soon("check finds nothing else on host $_", $is_ready, $_, 'patroni_ctl check') for $south, $north;
is($hosts->on($south, 'patroni_ctl backup key'), $hosts->on($north, 'patroni_ctl backup key'), 'both sites have the passphrase');
unlike(declined_switchover($_), qr/WARNING/, "a switchover from host $_ warns of nothing") for $north, $south;

# --- nodes ---

like($hosts->run_on($north, 'patroni_ctl node add 10.0.0.9'), qr/^0 .*other site's pg_hba/s, 'a node is added');

my ($line) = $hosts->run_on($north, 'patroni_ctl check') =~ /^1 .*10.0.0.2 in site "south" does not admit node 10.0.0.9 of site "north" for replication\n[^\n]*with "([^"]*)"/s;

ok($line, 'check reports that the other site does not admit it') or $hosts->give_up($hosts->run_on($north, 'patroni_ctl check'));
reconfigure($south, sub { s/^(  pg_hba:\n( *- ))/$1$line\n$2/m });
$hosts->soon('the line of the hint ends that', qr/^(?!.*admit).*Members: /s, $north, 'patroni_ctl check');
like($hosts->run_on($north, 'patroni_ctl node remove --force 10.0.0.9'), qr/^0 .*Changing passwords by hand/s, 'its removal names the procedure for the passwords');
like($hosts->run_on($north, 'patroni_ctl check'), qr/^1 .*"south" still admits 10.0.0.9, which was removed/s, 'check reports the line');
$hosts->check_reports($north, 'site_access');
reconfigure($south, sub { s/.*10\.0\.0\.9.*\n//; s{10\.0\.0\.1/32}{10.0.0.11/32} });
$hosts->soon('the standby site knows that it admits no node', qr/does not admit node 10.0.0.1 /, $south, 'patroni_ctl check');
like(declined_switchover($south), qr/WARNING: .* does not admit node 10.0.0.1 /, 'a switchover warns of that there');
like(declined_switchover($north), qr/WARNING: the replication role cannot log in from here to 10.0.0.2/, 'and in the primary site');
reconfigure($south, sub { s{10\.0\.0\.11/32}{10.0.0.1/32} });

# --- passwords ---

reconfigure($south, sub { s/(^\s+superuser:.*?password: ["']?)/$1typo/ms });
$hosts->soon('check compares the passwords', qr/checksum of the roles' passwords.*Changing passwords by hand/s, $north, 'patroni_ctl check');
reconfigure($south, sub { s/typo// });
like($hosts->run_on($north, 'patroni_ctl rotate-password all --force'), qr/^1 .*Changing passwords by hand/s, 'rotate-password names the procedure');
$hosts->on($third, "cp -p $etc/witness.yml $etc/old.yml");

my $check = PasswordsByHand::follow($hosts, members => [ $north, $south ], primaries => [$north], witnesses => [ $north, $south, $third ], backups => [ $north, $south ],
	after_pause => sub { $hosts->soon('the witness DCS has the pause', qr/site "north" is paused/, $north, 'patroni_ctl list') });

$hosts->soon("after it, check finds nothing else on host $_", $is_ready, $_, $check) for $north, $south;
like($hosts->run_on($third, "patroni_ctl -c $etc/old.yml store"), qr/^1 /, 'the witness DCS refuses its old password');

# --- a site change ---

like($hosts->run_on($south, 'patroni_ctl site-switchover --force'), qr/^0 (?!.*WARNING).*is now the primary site/s, 'a switchover');
$hosts->soon('the first site streams with the new password', qr/north +\| standby +\| streaming/, $south, 'patroni_ctl list');
$hosts->soon('the second site takes a backup', qr/\tfull\t/, $south, 'patroni_ctl backup list -f tsv');
like($hosts->on($south, "head -c 8 $repository/backup/demo/backup.info"), qr/^Salted__/, 'which is encrypted');

done_testing();
