# The standby site is not healthy while the primary site cannot commit, or has stopped reporting.  That does not wait
# for multisite.ttl, and does not depend on the clocks of the sites.

use strict;
use warnings;

use MovedClock;
use PatroniCluster;
use Test::More;

# The witness DCS is another path of north's etcd.
my $witness;

sub site
{
	my ($name) = @_;

	return PatroniCluster->new($name, members => 1, dcs => { ttl => 300, loop_wait => 10, retry_timeout => 20 }, config => sub {
		my (undef, $config) = @_;

		$witness //= { %{ $config->{etcd3} } };
		$config->{multisite} = { name => $name, mode => 'automatic', scope => 'witness', etcd3 => $witness, ttl => 900 };
	});
}

my ($north, $south) = map { site($_) } qw(north south);
my ($primary, $standby) = map { $_->nodes } $north, $south;

sub site_reasons { return join ' ', sort grep { /^site_/ } keys %{ $standby->findings }; }
sub list_in_south { return join ' ', $south->patroni_ctl('list'); }

$primary->{clock} = MovedClock->new($north, 'north');
$primary->{clock}->set(-20);
$north->start;
$south->start_etcd;
$standby->start;
$standby->wait_for_sql('SELECT can_take_over FROM patroni.site WHERE is_local');
unlike($standby->rest('/metrics')->{content}, qr/code="witness_unreachable"/, 'a witness DCS that was not read yet is not called unreachable');
$south->is_soon(\&site_reasons, '', 'an idle primary site whose clock is behind is not late');
$south->is_soon(sub { list_in_south() =~ /^0 (?!.*is overdue).*accepts writes/s }, 1, '... for patroni_ctl either');

$north->set_sync_mode('on-strict');
like($standby->wait_for_finding('site_no_primary'), qr/"north" does not accept writes: its commits wait/, 'blocked commits are reported');
like(list_in_south(), qr/Health: down.*its commits wait/s, '... by patroni_ctl too');
$north->set_sync_mode('off');
$south->is_soon(\&site_reasons, '', '... until they continue');

$primary->freeze('all');
like($standby->wait_for_finding('site_late'), qr/report of primary site "north" is overdue/, 'a site that stops is reported');
like(list_in_south(), qr/"north" is overdue/, '... by patroni_ctl too');
$primary->thaw;
$south->is_soon(\&site_reasons, '', '... until it reports again');

done_testing();
