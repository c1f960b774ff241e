# patroni_store follows the list of nodes, also with the file of a witness, which names no cluster: etcd's running leader
# is replaced, stays out, and gets its vote back.

use strict;
use warnings;

use JSON::PP ();
use PatroniCluster;
use StoreTests;
use Test::More;

my $cluster = store_cluster('votes', store => 'Own', members => 4);
my $store = $cluster->{store};
my $four = ($cluster->nodes)[3];
my $serial = 0;

sub entry
{
	my ($number, @more) = @_;

	return { name => "node$number", host => $store->host($number), port => 0 + $store->port('peer'), @more };
}

sub put_list
{
	my (%part) = @_;
	my @nodes = ((map { entry($_, votes => JSON::PP::true) } @{ $part{voters} }), map { entry($_) } @{ $part{others} // [] });
	my $list = JSON::PP::encode_json({ serial => ++$serial, nodes => \@nodes, removed => [ map { entry($_) } @{ $part{removed} // [] } ] });

	return $cluster->wait_for('the list is written', sub { $store->put('node_list', $list); ($store->get('node_list') // '') eq $list });
}

sub are_voters
{
	my ($what, @numbers) = @_;

	return $cluster->is_soon(sub { $store->members =~ s/=\d+//gr }, join(' ', map { $store->peer($_) } sort @numbers), $what, every_ms => 500, timeout => 240);
}

sub store_log { my ($node) = @_; return PatroniCluster::slurp($cluster->log_beside("store-$node->{name}")); }

sub logs
{
	my ($node, $offset, $pattern, $what) = @_;

	return $cluster->soon($what, $pattern, sub { substr(store_log($node), $offset) }, timeout => 240);
}

$store->start;

my $leader = $cluster->wait_for('etcd has a leader', sub { ($store->ctl)[1] =~ /127\.0\.0\.(\d):\d+ \| leader/ && $1 });
my $old = $cluster->node("node$leader");
my @others = grep { $_ != $leader } 1 .. 3;
my $removed = qr/not joining the etcd cluster: "127\.0\.0\.$leader:\d+" was removed/;

put_list(voters => [ @others, 4 ], removed => [$leader]);
$store->{voters} = [ @others, 4 ];
$store->start_on($four);
are_voters('the leader is replaced', @others, 4);
logs($old, 0, $removed, 'and does not join again');

$cluster->stop_beside("store-$old->{name}", 'KILL');
unlink "$old->{directory}/store.nodes" or die "there is no copy of the list: $!";
my $offset = length store_log($old);

$store->{voters} = [ 1 .. 3 ];
$store->start_on($old);
logs($old, $offset, $removed, 'nor after a start with only its old file');

put_list(voters => [ 1 .. 3 ], others => [4]);
are_voters('it gets its vote back', 1 .. 3);
logs($four, 0, qr/not running etcd: this node has no vote/, 'and the other node waits without one');

done_testing();
