# The DCS that STORE names stores any key, and a cluster on it can be restarted, stopped, started and restored.

use strict;
use warnings;

use Backups qw(archive_segment);
use PatroniCluster;
use Restores qw(backed_up_cluster);
use StoreTests;
use Test::More;

my $store = $ENV{STORE} // 'Etcd2';
my %server = (Etcd2 => 'etcd', Consul => 'consul', ZooKeeper => 'java', Kubernetes => 'kube-apiserver');

for my $program ('curl', 'pgbackrest', $server{$store})
{
	plan skip_all => "$program is not installed" unless PatroniCluster::program($program);
}

my $cluster = backed_up_cluster(lc $store, store => $store, members => 2,
	dcs => { ttl => 40, loop_wait => 2, retry_timeout => 10, synchronous_mode => JSON::PP::true },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
my $leader = $cluster->settle;

test_contract($cluster, 'keys');

like($leader->ctl(qw(edit-config --force --set backup.options.compress-level=1)), qr/^0 /, 'a change that the members try first is stored');
$cluster->settle;

my $began = $leader->sql('SELECT now()');
like($leader->ctl(qw(restart --rolling --force), $cluster->{scope}), qr/^0 /, 'a rolling restart succeeds');
is($_->sql("SELECT pg_postmaster_start_time() > '$began'"), 't', "$_->{name} was restarted") for $cluster->nodes;
$leader = $cluster->settle;

like($leader->ctl(qw(stop-cluster --force)), qr/^0 /, 'the cluster is stopped');
ok(!-e "$_->{data_directory}/postmaster.pid", "$_->{name} is down") for $cluster->nodes;
like($leader->ctl(qw(start-cluster --force)), qr/^0 /, 'the cluster is started');
is($cluster->settle->{name}, $leader->{name}, 'it has the same primary');

$leader->sql($_) for 'CREATE TABLE t AS SELECT 42', "SELECT pg_create_restore_point('before')", 'DROP TABLE t';
archive_segment($leader);
like($leader->ctl(qw(restore --name before --force)), qr/^0 /, 'a restore succeeds');
$cluster->settle;
is($_->sql('TABLE t'), 42, "$_->{name} has the dropped table") for $cluster->nodes;

done_testing();
