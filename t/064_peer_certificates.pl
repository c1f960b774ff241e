# A member that has a CA verifies the REST certificates of the others, although it has no client certificate.

use strict;
use warnings;

use JSON::PP ();
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('peer_ca', members => 2, dcs => { LONG_LEASE });
my ($one, $two) = $cluster->nodes;
my %ca = map { $_ => PatroniCluster::make_certificate("$cluster->{base}/$_") } qw(trusted foreign);

sub use_certificate
{
	my ($node, $signer) = @_;
	my $base = PatroniCluster::make_certificate("$node->{directory}/$signer", { ca => $ca{$signer} });

	@{ $node->{config}{restapi} }{qw(certfile keyfile plain_http_checks)} = ("$base.crt", "$base.key", JSON::PP::true);
	$node->{config}{ctl} = { cacert => "$ca{trusted}.crt" };
	return $node->write_config;
}

sub switchover { return ($one->try_sql(q{SELECT patroni.switchover('node2')}, timeout => 120))[2]; }

use_certificate($one, 'trusted');
use_certificate($two, 'foreign');
$cluster->start;
$cluster->wait_until_published;
like(switchover(), qr/"node2" did not respond/, 'a member with a certificate of another CA is not trusted');

my $offset = $one->log_size;

$one->{config}{ctl}{insecure} = JSON::PP::true;
$one->write_config;
$one->reload;
$one->wait_for_log(qr/reload/, $offset);
switchover();
is($cluster->wait_for_leader(not => $one), $two, 'with ctl.insecure, it is');

done_testing();
