# A crashed primary that is found to have diverged while its recovery has not begun is rewound.

use strict;
use warnings;

use FindBin;
use lib "$FindBin::Bin/lib";

use Fcntl qw(F_SETLEASE F_WRLCK);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('slow', members => 2, dcs => { ttl => 60, loop_wait => 1, retry_timeout => 15 },
	parameters => { fsync => 'on', recovery_init_sync_method => 'fsync', autovacuum => 'off' });
$cluster->start;
my $old = $cluster->leader;

$old->sql('CREATE TABLE t (id int); CHECKPOINT; INSERT INTO t VALUES (1)');
$cluster->wait_until_replayed;

# Crash recovery first opens every file, and a lease blocks that (fcntl(2), "Leases").
local $SIG{IO} = 'IGNORE';
open(my $obstacle, '>', "$old->{data_directory}/obstacle") or die "could not create a file: $!";
fcntl($obstacle, F_SETLEASE, F_WRLCK) or die "could not take a lease: $!";

# more than fits into wal_buffers, and no commit
$old->freeze_senders;
$old->sql('BEGIN; INSERT INTO t SELECT generate_series(1, 12000); ROLLBACK');
my $offset = $old->log_size;
kill 'KILL', $old->pids('server');
$old->wait_for_log(qr/received \w+ shutdown request/, $offset);
close $obstacle;

like($old->log_text($offset), qr/Rule "stop-starting-for-repair"/, 'the server is stopped during its start');
$cluster->wait_for_leader(not => $old);
$cluster->wait_until_streaming;
like($old->log_text($offset), qr/pg_rewind completed/, 'it is rewound');
is($old->sql('SELECT count(*) FROM t'), 1, 'and has the committed row');

done_testing();
