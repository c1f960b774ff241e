# run as root
# Three Citus groups from "patroni_ctl setup" are restored on new hosts, through a power loss, while the original
# cluster keeps transferring.  The balances match the ledger, and no new host connects to an original server.

use strict;
use warnings;

use CitusCluster;
use CitusLedger;
use PatroniCluster;
use Restores qw(add_gates);
use SetupCluster qw(setup_cluster);
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

local $PatroniCluster::default_timeout = 300;    ## no critic (ProhibitPackageVars)

my $cluster = setup_cluster('citus_hosts', members => 6, spare => 3, options => sub {
	my (@hosts) = map { $_->{host} } @_;

	return (qw(--citus shop --members), "c=$hosts[0]", '--worker', "w1=$hosts[1]", '--worker', "w2=$hosts[2]");
}, edit => sub {
	SetupCluster::adapt_to_tests();
	s/^  dcs:.*\n\K/    backup: {interval: 0}\n/m;
	s/- data-checksums/- data-checksums\n    - wal-segsize: 1/;
	s/^( +)unix_socket_directories:.*\n\K/$1log_connections: "on"\n/m;
});
my @original = ($cluster->nodes)[ 0 .. 2 ];
my @new = ($cluster->nodes)[ 3 .. 5 ];
my $ledger = CitusLedger->new(nodes => [ $original[0] ], database => 'shop', interval_ms => 200);
my $nodes_sql = q{SELECT string_agg(nodename, ' ' ORDER BY groupid) FROM pg_dist_node WHERE metadatasynced};

sub hosts_of { my (@nodes) = @_; return join ' ', map { $_->{host} } @nodes; }

sub wait_for_metadata
{
	my (@nodes) = @_;

	return $cluster->wait_for('all groups are registered', sub { ($nodes[0]->try_sql($nodes_sql, database => 'shop'))[1] eq hosts_of(@nodes) }, every_ms => 1000);
}

# The hosts from which the original servers have received a connection.
sub visitors
{
	my %hosts = map { $_ => 1 } map { /connection received: host=([\d.]+)/g }
	  map { ($_->log_text, map { PatroniCluster::slurp($_) } glob "$_->{data_directory}/log/*") } @original;

	return \%hosts;
}

add_gates($cluster);
$_->start for @original;
wait_for_metadata(@original);
$original[0]->succeeds(qw(backup enable --force --repository), PatroniCluster::make_directory("$cluster->{base}/repository"));
$ledger->create;
$ledger->start;
$ledger->wait_for_transfers(10);
my $before = $ledger->mark;
$original[0]->succeeds(qw(backup now));

for my $node (@new)
{
	for my $file (glob "$original[0]{directory}/main{.yml,.backup,.ca.*}")
	{
		my $text = PatroniCluster::slurp($file) =~ s/\Q$original[0]{directory}\E/$node->{directory}/gr;

		$text =~ s/\b\Q$original[$_]{host}\E\b/$new[$_]{host}/g for 0 .. 2;
		PatroniCluster::spew($node->{directory} . ($file =~ s{.*/}{/}r), $text);
	}
	$node->succeeds(qw(setup --force));
	$node->start;
}
wait_for_metadata(@new);

my $refusal = $new[0]->ctl(qw(restore --latest --force));
like($refusal, qr/^1 .*restored in part.*--name \S+/s, 'the end of the archives is refused, and a restore point is offered');
my ($point) = $refusal =~ /--name (\S+)/ or die "cannot continue\n";
my $after = $ledger->mark;

PatroniCluster::spew($cluster->{gate}, '');
$cluster->run_beside('restore', [ 'patroni_ctl', '-c', $new[0]{yaml}, qw(restore --force --copy --name), $point ], in => $new[0]{name}, as_root => 1);
$cluster->wait_for('a recovery has begun', sub {
	die PatroniCluster::slurp($cluster->log_beside('restore')) if PatroniCluster::slurp($cluster->log_beside('restore')) =~ /^Error/m;
	return -e "$cluster->{gate}.reached";
}, every_ms => 200);
$cluster->stop_beside('restore', 'KILL');
$_->kill9 for @new;
$_->remove_traces for @new;
unlink $cluster->{gate};
$_->start for @new;
$cluster->wait_for('the DCS is back', sub { $new[0]->ctl('list') =~ /^0 / }, every_ms => 1000);
like($new[0]->ctl('restore'), qr/^0 .*Success: the cluster is restored$/ms, 'the cluster is restored');
is($_->sql($nodes_sql, database => 'shop'), hosts_of(@new), "the metadata of $_->{name} names the new hosts") for @new;

$ledger->wait_for_transfers(5);
$ledger->stop;
$ledger->check('the original cluster has all transfers');
$ledger->move_to($new[0]);
$ledger->undo($before, $after);
$ledger->check('the new one has those of the restore point');
$ledger->start;
$ledger->wait_for_transfers(5);
$ledger->stop;
$ledger->check('... and its own');

ok(visitors()->{ $original[0]{host} }, 'the original servers log their connections');
is(hosts_of(grep { visitors()->{ $_->{host} } } @new), '', '... and have had none from a new host');
done_testing();
