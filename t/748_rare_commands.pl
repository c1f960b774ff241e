# Refusals and small functions of the programs that no larger test reaches.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = PatroniCluster->new('rare', members => 1, dcs => {LONG_LEASE}, config => sub {
	$_[1]{bootstrap}{dcs}{backup} = { repository => PatroniCluster::make_directory("$_[0]{directory}/repository"), interval => 0 };
});
my ($node) = $cluster->nodes;
my $scope = $cluster->{scope};

like($cluster->run_on($node, $_, '--help'), qr/^0 $_ runs .*^Usage:/ms, "$_ has help") for qw(patroni_supervisor patroni_store);

$cluster->start_etcd;
$node->write_config;
like($node->ctl(qw(restore --latest --force --repository), $cluster->{base}), qr/^1 .*the cluster is not initialized/s, 'a restore needs a cluster');

$node->start;
$cluster->settle;
like($node->ctl(qw(backup points)), qr/^1 .*only a Citus cluster has a list of restore points/s, 'restore points need Citus');
like($node->ctl(qw(edit-config --force --set), 'health.accept=[fence_of]'), qr/^1 .*did you mean "fence_off"/s, 'a misspelled code is refused');
like($node->ctl({ config => undef }, '-d', $cluster->etcd_url =~ s/^http/etcd3/r, 'list', $scope), qr/^0 .*node1/s, 'a URL replaces the file');
like($node->ctl({ config => undef }, '-d', 'etcd3://host:port', 'list', $scope), qr/^1 .*host:port/s, '... unless it is invalid');
like($node->ctl({ config => undef }, '__complete', '-c', $node->{yaml}, 'restart', $scope, ''), qr/^0 node1\s*$/, 'members are completed');

# The postmaster cannot start another worker meanwhile.
my ($postmaster, $worker) = ($node->postmaster_pid, $node->worker_pid);
like($node->error_of(<<"END_OF_SQL"), qr/the patroni worker is not running/, 'a command needs the worker');
COPY (SELECT) TO PROGRAM 'kill -STOP $postmaster; kill $worker; until grep -q zombie /proc/$worker/status; do sleep 0.05; done';
SELECT patroni.pause();
END_OF_SQL
kill 'CONT', $postmaster;

done_testing();
