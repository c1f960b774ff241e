# A running cluster of release 1.0.0 becomes one of this release, member by member, while clients write: first the
# supervisor, then the worker in the server that runs on, then the server.  Members of both releases understand each other.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use UpgradeTests qw(start_old_cluster check_cluster upgrade_supervisors upgrade_servers);

my $cluster = start_old_cluster('1.0.0', dcs => { LONG_LEASE });

upgrade_supervisors($cluster);

# A server of that release does not record how much of its WAL it has acknowledged.
my $killed = $cluster->leader;
my $offset = $killed->log_size;
$killed->kill9_part('postmaster');
$cluster->wait_for_leader;
check_cluster($cluster, 'the postmaster of an old server is killed');
unlike($killed->log_text($offset), qr/contain no acknowledged commit|hold nothing that clients were told of/, 'so all of its WAL counts');

upgrade_servers($cluster);

done_testing();
