# With two sites, --delta overwrites only the members of the primary site.

use strict;
use warnings;

use Backups qw(wait_for_backups);
use LocalSites;
use PatroniCluster;
use Restores qw(kept_on time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $sites = LocalSites->new('delta_sites', members => [ 2, 2 ], config => sub {
	my ($node, $config) = @_;

	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
	$config->{restapi}{allowlist} = ['127.0.0.1'];
});
my ($north, $south) = $sites->sites;

sub standby_of { my ($site) = @_; return (grep { $_->{name} ne $site->key('leader') } $site->nodes)[0]; }

wait_for_backups($north, 1);
$sites->insert('north', 1);
my $time = time_on(standby_of($north));
$sites->insert('north', 2);
$sites->wait_until_ready('north');

like(standby_of($south)->ctl(qw(reinit --force --delta), $south->{scope}, standby_of($south)->{name}),
	qr/^1 .*reinitialize without delta/s, 'the standby site refuses reinit --delta');
like(standby_of($north)->ctl(qw(restore --force --delta --time), $time),
	qr/^0 .*other site are cloned in full.*Success: the cluster is restored$/ms, 'the restore announces the full clones, and succeeds');
is(join(' ', $sites->rows_of($north->nodes, $south->nodes)), '[1] [1] [1] [1]', 'all members have the restored data');
like($_->log_text, qr/over the present files/, "$_->{name} has reused its files") for $north->nodes;
is(scalar kept_on($_), 1, "$_->{name} has kept its old data") for $south->nodes;
done_testing();
