# A site follows the address of a primary site that runs release 1.6.0, which authenticates none, and the reverse.

use strict;
use warnings;

use JSON::PP ();
use LocalSites;
use PatroniCluster;
use Test::More;
use TwoReleases;

plan skip_all => 'release 1.6.0 was not built' unless use_old_release('1.6.0');

my $sites = LocalSites->new('two_releases', members => [ 1, 1 ], start => sub { start_with($_[0], 'new') }, config => sub {
	use_own_server(@_);
	@{ $_[1]{multisite} }{qw(mode verify_address)} = ('manual', JSON::PP::true);
});
my ($north, $south) = map { $_->nodes } $sites->sites;

sub replicates_ok
{
	my ($site, $standby, $id, $title) = @_;

	$sites->insert($site, $id);
	$sites->wait_until_ready($site);
	return is($standby->sql('SELECT max(id) FROM t'), $id, $title);
}

$sites->wait_for('south has authenticated the address', sub { $sites->{south}->key_json('site')->{other_host} });
$north->stop;
start_with($north, 'old');
replicates_ok('north', $south, 1, 'with verify_address, a downgraded site is followed at its known address');
is($sites->key_json('sites')->{address_mac}, undef, '... which it does not authenticate');

delete $south->{config}{multisite}{verify_address};
$north->{config}{multisite}{host} = 'localhost';
$_->write_config for $north, $south;
$_->reload for $north, $south;
$sites->{south}->is_soon(sub { $south->sql('SELECT sender_host FROM pg_stat_wal_receiver') }, 'localhost', 'by default, it is also followed to a new address');
replicates_ok('north', $south, 2, '... and replicates');

like($south->ctl(qw(site-switchover --target-site south --force)), qr/^0 /, 'the sites change roles');
replicates_ok('south', $north, 3, 'the old release follows the new one');

done_testing();
