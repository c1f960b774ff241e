# DCS writes whose reply is lost.  The claim of a bootstrap expires, and SQL tells such a command from one that was refused.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $port = PatroniCluster::free_port();
my $cluster = PatroniCluster->new('unknown', members => 1, dcs => { ttl => 10, retry_timeout => 4 }, config => sub {
	my (undef, $config) = @_;

	$config->{etcd3} = { hosts => "127.0.0.1:$port", use_proxies => JSON::PP::true };
	$config->{multisite} = { name => 'north', scope => 'witness', etcd3 => { %{ $config->{etcd3} } } };
});
my ($node) = $cluster->nodes;
my $file = "$cluster->{base}/affected";

sub lose_replies { my ($key) = @_; return PatroniCluster::spew($file, $key); }
sub fail_over { my ($arguments) = @_; return ($node->try_sql("SELECT patroni.site_failover($arguments)"))[2]; }

$cluster->start_etcd;
$cluster->run_beside('relay', [ 'perl', 'test/tools/lose_replies.pl', $port, $cluster->{etcd_port}, $file ]);
lose_replies("/service/$cluster->{scope}/initialize");
$node->start;
$cluster->wait_for('the claim', sub { defined $cluster->key('initialize') });
lose_replies('');
$node->soon_true('the cluster is initialized', q{SELECT state = 'accepts writes' FROM patroni.site});
like($node->log_text, qr/Rule "claim-expired"/, 'after the first claim has expired');

like(fail_over(''), qr/ERROR: +55000: .*is not possible/, 'a refusal');
lose_replies('/service/witness/sites_request');
like(fail_over('other_site_is_off => true'), qr/ERROR: +55000: .*failed: site "north" is already the primary site/, 'a write without a reply is read back');
lose_replies('/service/witness/sites_request reads');
like(fail_over('other_site_is_off => true'), qr/ERROR: +08007: .*may or may not/, 'an unknown outcome');
lose_replies('');
$cluster->freeze_etcd;
like(fail_over(q{other_site_is_off => true, timeout => '1 s'}), qr/ERROR: +57014: /, 'a timeout');

done_testing();
