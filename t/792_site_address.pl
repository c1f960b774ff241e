# A site does not log in at an address that the other site has not written into the witness DCS.

use strict;
use warnings;

use IO::Socket::INET;
use JSON::PP;
use LocalSites;
use PatroniCluster;
use Test::More;

my $sites = LocalSites->new('site_address', members => [ 1, 1 ], config => sub { @{ $_[1]{multisite} }{qw(mode verify_address)} = ('manual', JSON::PP::true) });
my ($north, $south) = map { $_->nodes } $sites->sites;
my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 50, Blocking => 0);
my $false_port = '' . $listener->sockport;

sub role { my ($site) = @_; return $sites->{$site}->key_json('site'); }
sub is_connected { return defined scalar $listener->accept; }
sub configure { my ($node, $name, $value) = @_; $node->{config}{multisite}{$name} = $value; $node->write_config; return $node->reload; }

# Rewrite the lease and north's report, and wait until south has acted on that.
sub alter
{
	my (%fields) = @_;
	my $generation = 1 + (role('south')->{generation} // 0);

	for my $key (qw(sites_1 sites))
	{
		my $value = $sites->key_json($key);

		$sites->put_json($key, { %$value, number => $value->{number} + 1, generation => $generation, at_ms => 1000 * time, ttl_ms => 600_000, %fields });
	}
	return $sites->wait_for('south has read the lease', sub { (role('south')->{generation} // 0) == $generation });
}

$sites->{north}->is_soon(sub { role('north')->{other_port} }, $south->{port}, 'the primary site has authenticated the address of the other');
configure($north, host => 'localhost');
$sites->{south}->is_soon(sub { role('south')->{host} }, 'localhost', 'the standby site follows a genuine change of the address');
$sites->wait_until_ready('north');
unlike($_->ctl('check'), qr/cannot log in/, 'check logs in to the other site') for $north, $south;

my $mac = $sites->key_json('sites')->{address_mac};
my $both_ports = "$north->{port},$north->{port}";

$north->stop;
alter(host => '127.0.0.1', address_mac => undef);
is(role('south')->{host}, '127.0.0.1', 'an address that was authentic before needs no HMAC');
alter(host => 'localhost', address_mac => $mac);
alter(port => $false_port);
is(role('south')->{port}, $both_ports, 'an altered address is ignored');
alter(address_mac => undef);
is(role('south')->{port}, $both_ports, '... also without its HMAC');
alter(map { $_ => $sites->report('south')->{$_} } qw(host port address_mac));
is(role('south')->{port}, $both_ports, "... and so is the standby site's own");
alter(port => $false_port);
$south->stop;
$south->start;
$sites->wait_for('south reports the address', sub { $south->log_text =~ /verify_address/ && $sites->{south}->leader });
alter();
like($south->ctl('check'), qr/this address in the witness DCS is not authenticated/, 'check does not log in there');
ok(!is_connected(), 'nothing has connected, even after a restart');

configure($south, verify_address => JSON::PP::false);
$sites->wait_for('south connects', sub { alter(); is_connected() });
is(role('south')->{port}, $false_port, 'without verify_address, the address is used');

done_testing();
