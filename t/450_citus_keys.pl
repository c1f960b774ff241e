# The keys of a Citus cluster are where Patroni has them, on every DCS but Kubernetes, and every member sees all groups.
# What patroni_ctl does without --group, and what it refuses.  This needs no Citus.

use strict;
use warnings;

use CitusKeys qw(keys_cluster test_keys);
use StoreTests;    # scripts/tap.sh then provides Consul
use Store::ZooKeeper;
use Test::More;

plan skip_all => 'curl is not installed' unless PatroniCluster::program('curl');

my $cluster = keys_cluster('etcd3');
my ($coordinator, $worker) = $cluster->nodes;
my ($status, $err);

$cluster->start_etcd;
test_keys($cluster, 'etcd3', 'etcd');

$cluster->group($_)->put_key(config => qq({"ttl":10$_})) for 0, 1;
like(($cluster->patroni_ctl({ config => $worker->{yaml} }, 'show-config'))[1], qr/^ttl: 101$/m, 'show-config takes the group of the file');
like(($cluster->patroni_ctl({ environment => { PATRONICTL_GROUP => 1 } }, 'show-config'))[1], qr/^ttl: 101$/m, 'or that of PATRONICTL_GROUP');
like(($cluster->patroni_ctl({ environment => { PATRONICTL_GROUP => 1 } }, qw(show-config --group 0)))[1], qr/^ttl: 100$/m, 'which --group overrides');
like(($cluster->patroni_ctl({ environment => { PATRONICTL_GROUP => '1x' } }, 'list'))[2], qr/Invalid Citus group/, 'it must be a number');

my %client = (scope => $cluster->{scope}, etcd3 => $worker->{config}{etcd3}, citus => { group => 1 });
for my $case ([ {}, 1, "a client's file needs no database" ], [ { postgresql => { data_dir => '/nowhere' } }, 0, "a member's file does" ])
{
	my ($more, $is_citus, $what) = @$case;
	my $file = "$cluster->{base}/client.yml";

	PatroniCluster::spew($file, JSON::PP::encode_json({ %client, %$more }));
	($status, my $out, $err) = $cluster->patroni_ctl({ config => $file }, 'show-config');
	is("$status " . ($out =~ /^ttl: 101$/m ? 1 : 0), "0 $is_citus", $what) or diag($err);
}

for my $words ([qw(demote-cluster --force --host elsewhere)], [qw(promote-cluster --force)], [qw(edit-config --force -s standby_cluster.host=elsewhere)])
{
	($status, undef, $err) = $cluster->patroni_ctl(@$words);
	like("$status $err", qr/^1 .*cannot be a standby cluster/s, "$words->[0] refuses to make it a standby cluster");
}
$cluster->is_soon(sub { $coordinator->rest('/config')->{json}{ttl} }, 100, 'the member has read the configuration');
like($coordinator->rest('/config', method => 'PATCH', auth => 'operator:rest%20secret', body => { standby_cluster => { host => 'elsewhere' } })->{content},
	qr/cannot be a standby cluster/, 'so does the REST API');
is($cluster->group(0)->key('config'), '{"ttl":100}', 'and nothing was changed');

my $offset = $coordinator->log_size;
$coordinator->{config}{citus}{group} = 3;
$coordinator->reconfigure;
$coordinator->soon_logs('a reload does not change the group', qr/citus\.group, scope and namespace cannot be changed/, $offset);

$cluster->stop_etcd;
$cluster->is_soon(sub { my $citus = $coordinator->rest('/overview')->{json}{citus} or return; $citus->{is_current} ? 'current' : $citus->{groups}[0]{group} },
	0, 'without the DCS the groups are kept, and marked as outdated');
$coordinator->kill9;

for my $kind (
	{ store => 'Own' },
	{ store => 'Etcd2', module => 'etcd' },
	{ store => 'ZooKeeper', module => 'kazoo', is_missing => !(-e Store::ZooKeeper::JAR && PatroniCluster::program('java')) },
	{ store => 'Consul', module => 'consul', is_missing => !PatroniCluster::program('consul') })
{
	my ($store, $module) = @$kind{qw(store module)};

  SKIP:
	{
		skip "$store is not installed", 1 if $kind->{is_missing};
		$cluster = keys_cluster(lc $store, store => $store);
		$cluster->{store}->start;
		test_keys($cluster, $store, $module);
		$_->kill9 for $cluster->nodes;
		$cluster->stop_beside($_) for keys %{ $cluster->{beside} };
	}
}

done_testing();
