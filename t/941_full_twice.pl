# run as root
# A volume without any free space causes one failover.  A successor that runs out of space too remains the leader, also when it is down.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

# Without the reserve, only the disk probe and a crash show the lack of space.
my $cluster = SmallDisks::start('twice', disk => { reserve => JSON::PP::false }, health => { window => 3600 });
my $first = $cluster->settle;
my ($successor) = $cluster->standbys;

sub fill
{
	my ($node) = @_;

	return PatroniCluster::run_command([ 'dd', 'if=/dev/zero', "of=$node->{directory}/small/other", qw(bs=1M oflag=append conv=notrunc) ]);
}

$cluster->wait_for('the other member leads', sub { fill($first); ($cluster->leader // $first) == $successor }, every_ms => 500);
unlink "$first->{directory}/small/other";
$cluster->settle;
$successor->wait_for_finding('replaced_for_space');    # the first primary is replaced, and reports why

my $timeline = 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)';
my $before = $successor->sql($timeline);

$cluster->wait_for('the failover is withheld', sub { fill($successor); $first->findings->{failover_withheld} }, every_ms => 500);
my $offset = $successor->log_size;

$successor->kill9_part('postmaster');
$cluster->wait_for('it is started again', sub {
	fill($successor);
	$successor->log_text($offset) =~ /holds the leader lock and PostgreSQL is not running/;
}, every_ms => 200);
unlink "$successor->{directory}/small/other";
is($cluster->settle, $successor, 'its successor remains the leader, and recovers when there is space');
is($successor->sql($timeline), $before, '... without a failover in between');

done_testing();
