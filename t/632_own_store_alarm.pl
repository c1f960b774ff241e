# The NOSPACE alarm of an etcd member that is down is cleared by the others.  That of a running one is not.

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;

my $cluster = store_cluster('alarm', store => 'Own');
my $store = $cluster->{store};

$store->start;
my $members = $cluster->wait_for('the members', sub { $store->call('cluster/member/list', {}) })->{members};
my %id = map { $_->{peerURLs}[0] =~ /127\.0\.0\.(\d)/ ? ($1 => $_->{ID}) : () } @$members;

sub raise_alarm
{
	my ($number) = @_;

	return $store->call('maintenance/alarm', { action => 'ACTIVATE', alarm => 'NOSPACE', memberID => $id{$number} })
	  // die "could not raise an alarm\n";
}

sub has_alarm
{
	my ($number) = @_;
	my $alarms = $cluster->wait_for('the alarms', sub { $store->call('maintenance/alarm', {}) })->{alarms};

	return scalar grep { $_->{memberID} eq $id{$number} } @{ $alarms // [] };
}

# etcd keeps running there, but its patroni_store cannot defragment it.
kill 'STOP', $cluster->{beside}{'store-node3'};
raise_alarm(3);

# The second time shows that the first pass over all alarms is complete.
for (1 .. 2)
{
	raise_alarm(1);
	$cluster->wait_for('the first member clears its own alarm', sub { !has_alarm(1) }, every_ms => 300);
}
ok(has_alarm(3), 'the alarm of a running member stays');

kill 'KILL', PatroniCluster::process_tree($cluster->{beside}{'store-node3'});
$cluster->stop_beside('store-node3', 'KILL');
$cluster->soon('when that member is down, the others accept writes', sub { $store->put(spare => 1) }, every_ms => 300);

done_testing();
