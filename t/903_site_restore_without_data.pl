# A primary site that has lost its data, and with it the key for orders, is restored, and the standby site follows.

use strict;
use warnings;

use Backups qw(wait_for_backups);
use File::Path qw(remove_tree);
use LocalSites;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $sites = LocalSites->new('site_no_data', members => [ 1, 1 ], config => sub {
	my ($node, $config) = @_;

	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
	$config->{multisite}{mode} = 'manual';
});
my ($north) = $sites->sites;
my ($primary, $standby) = map { $_->nodes } $sites->sites;

wait_for_backups($north, 1);
$sites->insert('north', 1);
my $time = time_on($primary);
$sites->insert('north', 2);
$sites->wait_until_ready('north');
$primary->stop;
remove_tree($primary->{data_directory});
$primary->start;
$sites->wait_for('the member is back', sub { $north->key('members/node1') });
like($primary->ctl(qw(restore --force --time), $time), qr/^0 .*Success: the cluster is restored\n.*Site "south" follows/s, 'the restore succeeds');
is(join(' ', $sites->rows_of($primary, $standby)), '[1] [1]', 'both sites have the restored data');

done_testing();
