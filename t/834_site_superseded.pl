# A member of the standby site that no operation replaces names the command that ends its wait, and that command works.

use strict;
use warnings;

use Backups qw(wait_for_backups);
use JSON::PP;
use LocalSites;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $sites = LocalSites->new('site_superseded', members => [ 1, 2 ], config => sub {
	my ($node, $config) = @_;

	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
	$config->{restapi}{authentication} = { username => 'admin', password => 'secret' };
});
my ($north, $south) = $sites->sites;
my ($primary) = $north->nodes;
my ($standby) = $south->nodes;

wait_for_backups($north, 1);
$sites->insert('north', 1);
my $time = time_on($primary);
$sites->insert('north', 2);
$sites->wait_until_ready('north');
$_->stop for $south->nodes;
like($primary->ctl(qw(restore --force --other-site-is-off --time), $time), qr/^0 .*Success: the cluster is restored/s, 'the primary site is restored alone');

# This is what remains if the leader of a later restore is lost while it checks the other site.
my $former = $sites->key_json('sites_operation');
{
	local $north->{scope} = 'witness';

	$north->put_key('sites_operation', encode_json({ %$former, id => 'later', stage => 'check', number => 0, members => [], reports => {}, former => $former }));
}
$_->start for $south->nodes;
$sites->soon("$_->{name} names the command", qr/waits for its replacement; .*: patroni_ctl site-rebuild \[Rule/, sub { $_->log_text(0) })
  for $south->nodes;
like($standby->ctl(qw(site-rebuild --force)), qr/^0 .*Success: all members of this site receive WAL/s, 'the command succeeds');
$sites->insert('north', 3);
$sites->wait_until_ready('north');
is(join(' ', $sites->rows_of($south->nodes)), '[1,3] [1,3]', '... and the standby site has the restored data');

done_testing();
