# run as root
# On a cluster from setup, under writes: a rolling restart, a stop, a start and node changes work in the middle of a rotation.

use strict;
use warnings;

use IPC::Run ();
use PatroniCluster;
use SetupCluster qw(setup_cluster adapt_to_tests join_node);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';

my $cluster = setup_cluster('overlap', members => 4, spare => 1, edit => \&adapt_to_tests);
my @nodes = $cluster->nodes;
my $spare = pop @nodes;
my $first = $nodes[0];
my @rotate = qw(rotate-password --force replication);

sub wait_until_healthy
{
	my ($count) = @_;

	return $cluster->wait_for("$count members are healthy", sub { $first->ctl('list') =~ /Health: healthy.*$count of $count members/s }, every_ms => 2000, timeout => 300);
}

# Kill patroni_ctl when it has printed this.
sub interrupt
{
	my ($pattern, @words) = @_;
	my $said = '';
	my $run = IPC::Run::start([ $cluster->in_namespace($first->{name}), qw(patroni_ctl -c), $first->{yaml}, @words ], \undef, '>&', \$said, IPC::Run::timeout(300));

	$run->pump until $said =~ $pattern;
	$run->signal('KILL');
	return $run->finish;
}

sub primary { return (grep { $_->sql('SELECT pg_is_in_recovery()') eq 'f' } @nodes)[0]; }

$_->start for @nodes;
wait_until_healthy(3);
primary()->sql(q{CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE TABLE writes (id bigint PRIMARY KEY, sent_us bigint); GRANT ALL ON writes TO app});
my $writer = do {
	local @ENV{qw(PGPASSWORD PGSSLMODE)} = qw(secret require);
	$cluster->writer(nodes => \@nodes, user => 'app', interval_ms => 500);
};

interrupt(qr/step 3 of 3/, @rotate);
like($first->ctl(@$_), qr/^1 .*rotation is unfinished.*rotate-password replication/s, "$_->[0] is refused")
  for [qw(restore --latest --force)], [qw(upgrade --to 99 --force)], [ qw(store move --force), $first->{yaml} ];

interrupt(qr/continues if this command/, qw(restart demo --rolling --force));
like($first->ctl(qw(node add), $spare->{host}), qr/^0 /, 'a node is added during the rotation and a rolling restart');
like($first->ctl(qw(restart demo --rolling --force)), qr/^0 .*Success/s, 'the rolling restart succeeds');
like($first->ctl(qw(stop-cluster --force)), qr/^0 /, 'so does a stop');
like($first->ctl('start-cluster'), qr/^0 /, 'and a start');
like(join_node($first, $spare->{host}, $spare), qr/^0 /, 'the new node joins');
$spare->start;
wait_until_healthy(4);
like($first->ctl(qw(node remove --force), $spare->{host}), qr/^0 /, 'and is removed');
like($first->ctl(@rotate), qr/^0 Continuing.*the password is changed/s, 'the rotation completes');
wait_until_healthy(3);
$writer->wait_for_more(2);
$writer->stop;
is(primary()->sql('SELECT count(*) FROM writes WHERE id IN (' . join(',', map { $_->{id} } $writer->acks) . ')'), scalar $writer->acks, 'no write is lost');

done_testing();
