# patroni_supervisor alone runs the built-in DCS, and leaves it to a separate patroni_store if there is one.
# Volumes that are missing on all nodes lead to neither a new etcd cluster nor initdb.

use strict;
use warnings;

use PatroniCluster;
use StoreTests;
use Test::More;

my $cluster = store_cluster('supervised', store => 'Own');
my $store = $cluster->{store};
my @nodes = $cluster->nodes;

sub postgres_marker { my ($node) = @_; return "$node->{directory}/postgresql-$cluster->{scope}-$node->{name}.initialized"; }

# The patroni_store among the children of that node's supervisor; 0 = none.
sub child_store
{
	my ($node) = @_;
	my ($pid) = grep { (readlink("/proc/$_/exe") // '') =~ m{/patroni_store$} } $node->pids('all');

	return $pid // 0;
}

sub all_vote
{
	return $cluster->wait_for('all etcd members vote', sub { ($store->ctl)[0] == 0 }, every_ms => 500);
}

$store->write_file($nodes[0]);
$_->start for @nodes;

my $leader = $cluster->wait_for_leader;

is_deeply([ ($leader->log_text =~ /(the DCS is ready|bootstraps the cluster)/g)[ 0, 1 ] ], [ 'the DCS is ready', 'bootstraps the cluster' ],
	'three supervisors create the DCS, and then the database');
$cluster->wait_until_synchronous;
$cluster->create_writes_table;
$cluster->wait_until_streaming;

my ($standby) = $cluster->standbys_of($leader);
my $members = $store->members;
my $first = child_store($standby);

kill 'KILL', $first or die 'no patroni_store is running';
$cluster->wait_for('another patroni_store runs', sub { my $pid = child_store($standby); $pid && $pid != $first });
all_vote();    # a killed patroni_store is started again

my $offset = $standby->log_size;

$standby->reload;
$standby->soon_logs('a reload reaches it', qr/reloaded the list of etcd members/, $offset);

$store->start_on($standby);
$standby->soon_logs('a separate patroni_store takes over', qr/leaving etcd to the separate patroni_store/, $offset);
$cluster->wait_for('the child has exited', sub { !child_store($standby) });
all_vote();

# An installation of the previous release has no markers, and its patroni_store is not restarted.
$cluster->wait_for('the markers exist', sub { !grep { !-e } map { ($store->marker($_), postgres_marker($_)) } @nodes });
$standby->stop;
$store->signal('STOP', "store-$standby->{name}");
unlink $store->marker($standby), postgres_marker($standby);
$offset = $standby->log_size;
$standby->start;
$standby->soon_logs('a supervisor leaves a running patroni_store alone', qr/leaving etcd to the separate patroni_store/, $offset);
$cluster->soon('and writes the markers of an existing installation', sub { -e $store->marker($standby) && -e postgres_marker($standby) });
$store->signal('CONT', "store-$standby->{name}");
all_vote();
is($store->members, $members, 'etcd has kept its members');

my $child = child_store($leader);

is($leader->stop, 0, 'the supervisor of the primary stops');
ok(!PatroniCluster::is_alive($child), 'and has stopped its patroni_store');

# All nodes boot without their volumes.
sub power_off
{
	$cluster->stop_beside("store-$_->{name}", 'KILL') for @nodes;
	$_->kill9 for grep { $_->is_started } @nodes;
	return;
}

my @directories = map { ($store->data($_), $_->{data_directory}) } @nodes;
my %offset;

power_off();
rename $_, "$_.unmounted" or die "could not rename $_: $!" for @directories;
$offset{$_} = $_->log_size for @nodes;
$_->start for @nodes;
for my $node (@nodes)
{
	$node->soon_logs("$node->{name} refuses to create a new etcd cluster",
		qr/not creating a new etcd cluster.*HINT: .*is mounted.*rm '\Q${\ $store->marker($node)}\E'/s, $offset{$node});
}

# The volumes appear while patroni_store is waiting.
for my $node (@nodes[ 0, 1 ])
{
	my $directory = $store->data($node);
	my $pid = child_store($node);

	kill 'STOP', $pid or die 'no patroni_store is running';    # a mount is atomic
	rename $directory, "$directory.covered" and rename "$directory.unmounted", $directory or die "could not rename $directory: $!";
	kill 'CONT', $pid;
}
all_vote();
like($cluster->wait_for('the old keys are back', sub { $store->get('initialize') }), qr/^\d+$/,
	'etcd continues with the data of volumes that are mounted late, and rebuilds the third member');

# The data is lost for good.
power_off();
PatroniCluster::remove_tree($store->data($_)) for @nodes;
$offset{$_} = $_->log_size for @nodes;
$_->start for @nodes;
unlink $store->marker($_) for @nodes[ 0, 1 ];
$nodes[0]->soon_logs('one marker is enough', qr/not creating a new etcd cluster: "127.0.0.3/, $offset{ $nodes[0] });
unlink $store->marker($nodes[2]);
for my $node (@nodes)
{
	$node->soon_logs("with a new DCS, $node->{name} refuses to run initdb",
		qr/not running initdb.*HINT: .*rm '\Q${\ postgres_marker($node)}\E'/s, $offset{$node});
}
all_vote();
is($store->get('initialize'), undef, 'no member has begun a bootstrap');

unlink postgres_marker($nodes[1]);
is($cluster->wait_for_leader, $nodes[1], 'the node whose marker is removed creates a new cluster');

done_testing();
