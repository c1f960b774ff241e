# When consumers have taken all slots or senders, the verdict and "check" report it, and a standby can still be cloned.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('exhausted', members => 2, parameters => { max_replication_slots => 4, max_wal_senders => 3 },
	dcs => { LONG_LEASE, ignore_slots => [ map { { name => "s$_" } } 1 .. 3 ] });

$cluster->start;
my $leader = $cluster->settle;
my ($standby) = $cluster->standbys;

sub ctl { my (@words) = @_; return join ' ', PatroniCluster::run_command([ qw(patroni_ctl -c), $leader->{yaml}, @words ], timeout => 180); }

$leader->sql(q{SELECT pg_create_physical_replication_slot('s1')});
unlike(ctl('check'), qr/too few|query failed/, 'two free slots and senders are enough');
$leader->sql(q{SELECT pg_create_physical_replication_slot('s2')});
like(ctl('check'), qr/max_replication_slots is 4, and members and consumers need 3/, 'check counts the slots in use');
$leader->sql(q{SELECT pg_create_physical_replication_slot('s3')});
like($leader->wait_for_finding('replication_exhausted'), qr/max_replication_slots/, 'the verdict reports that none is left');

my $offset = $standby->log_size;

like(ctl(qw(reinit --force --wait), $leader->{config}{scope}, $standby->{name}), qr/^0 /, 'reinit succeeds');
$standby->wait_for_log(qr/cloning without a temporary slot/, $offset);
$cluster->settle;
$standby->stop;
remove_tree($standby->{data_directory});
$standby->start;
$cluster->settle;
unlike($standby->log_text, qr/all replication slots are in use/, 'so does the clone of an empty standby');

$leader->sql(q{SELECT pg_drop_replication_slot('s2'), pg_drop_replication_slot('s3')});
$cluster->is_soon(sub { $leader->findings->{replication_exhausted} // 'gone' }, 'gone', 'the reason ends with a free slot');
local $ENV{PGPASSWORD} = $leader->{passwords}{replication};
$cluster->run_beside($_, [ qw(pg_receivewal -U replicator -h), $leader->{host}, '-p', $leader->{port}, '-D', PatroniCluster::make_directory("$cluster->{base}/$_") ])
  for qw(one two);
like($leader->wait_for_finding('replication_exhausted'), qr/max_wal_senders/, 'senders are reported likewise');
like(ctl('check'), qr/max_wal_senders is 3, and members and consumers need 3/, '... also by check');

done_testing();
