# "check" reports two sites whose settings do not fit together, each with its code.

use strict;
use warnings;

use LocalSites;
use Test::More;

my $sites = LocalSites->new('check', members => [ 1, 1 ], config => sub { delete $_[1]{multisite}{ttl} });
my ($north, $south) = map { $_->nodes } $sites->sites;

sub change
{
	my ($node, %settings) = @_;

	$node->{config}{multisite} = { %{ $node->{config}{multisite} }, %settings };
	return $node->reconfigure;
}

sub provokes { my (@arguments) = @_; return $north->{cluster}->provokes($north, @arguments); }

provokes(sub { change($south, maximum_lag_on_failover => 12_345_678) }, 'site_differs');
provokes(sub { change($south, host => '127.0.0.99', port => $south->{port}) }, 'site_host_unlisted');
provokes(sub { change($south, ttl => 20) }, 'site_ttl_short');

done_testing();
