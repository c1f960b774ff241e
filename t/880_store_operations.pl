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

# Begin a restore whose primary finds the leader key that an interrupted acquisition leaves in etcd 2.  The key outlasts
# retry_timeout.  Until it is written, a former leader's lease in the key "owner" keeps the primary from the lock.
sub restore_with_abandoned_claim
{
	my (@words) = @_;
	my $etcd = $cluster->{store};

	PatroniCluster::spew($cluster->{gate}, '');
	$cluster->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $leader->{yaml}, @words ]);
	$cluster->wait_for('the recovery runs, without a leader', sub { -e "$cluster->{gate}.reached" && !defined $cluster->key('leader') });
	$etcd->put('owner', '{"session":"3600s-0","released":false}');
	unlink $cluster->{gate};
	$cluster->wait_for('the primary is started', sub { $cluster->operation->{phase} eq 'start' });
	$etcd->put('leader?ttl=20', $leader->{name}) or die "could not write the leader key\n";
	return $etcd->put('owner', undef);
}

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
my @restore = qw(restore --name before --force);
my $offset = $leader->log_size;

restore_with_abandoned_claim(@restore) if $store eq 'Etcd2';
like($leader->ctl(@restore), qr/^0 (?!.*not ready)/s, 'a restore succeeds');
is($leader->sql('CREATE TABLE u AS SELECT 1; TABLE u'), 1, 'the primary accepts writes at once');
unlike($leader->log_text($offset), qr/demot/, 'it was not demoted');
$cluster->settle;
is($_->sql('TABLE t'), 42, "$_->{name} has the dropped table") for $cluster->nodes;

done_testing();
