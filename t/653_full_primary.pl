# run as root
# Even with the retired disk.prefer_writes, which "setup" once wrote, a full primary keeps its WAL, rejects writes, and recovers when the archive does.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

my $cluster = SmallDisks::start('kept', disk => { prefer_writes => JSON::PP::true }, health => { window => 1 });
my $leader = $cluster->settle;
my ($standby) = $cluster->standbys;
my $first = $leader->sql('SELECT pg_walfile_name(pg_current_wal_insert_lsn())');

$leader->sql('CREATE TABLE old ()');
SmallDisks::stop_archive($cluster);

# This may be too fast for the worker, in which case the server crashes once.
isnt(SmallDisks::write_wal($leader, 100), '', 'the WAL does not fit');
$leader->wait_for_sql('SELECT true');
like($leader->wait_for_finding('disk_full'), qr/retained for archiving/, 'the verdict names the cause');
is($leader->findings->{verdict}, 'down', '... and is "down"');
like($leader->findings->{wal_kept}, qr/a failover would discard/, '... and says why');
like(($leader->try_sql('INSERT INTO filler DEFAULT VALUES'))[2], qr/53100: cannot write: the WAL volume/, 'writes are rejected');
is($leader->sql('DROP TABLE old; SELECT 1'), 1, 'DROP and queries are accepted');
cmp_ok(SmallDisks::free_mb($standby), '>', 15, 'the standby is not full');

my $postmaster = $leader->postmaster_pid;
$leader->kill9_part('postmaster');
$cluster->wait_for('the full server starts again', sub { ($leader->postmaster_pid // $postmaster) != $postmaster && ($leader->try_sql('SELECT 1'))[1] eq '1' });
is($cluster->leader, $leader, 'after a crash, the full primary is not replaced');
like(($leader->try_sql('INSERT INTO filler DEFAULT VALUES'))[2], qr/53100/, '... and still rejects writes');

SmallDisks::start_archive($cluster);
$cluster->wait_for('writes are accepted', sub { ($leader->try_sql('INSERT INTO filler DEFAULT VALUES'))[0] == 0 }, every_ms => 300);
$cluster->is_soon(sub { $leader->findings->{verdict} }, 'healthy', 'with the archive, the cluster recovers by itself');
my @archived = map { hex substr $_, -6 } grep { m{/[0-9A-F]{24}$} && substr($_, -24) ge $first } glob "$cluster->{base}/archive/*";
cmp_ok(scalar @archived, '>', 40, 'the WAL of the outage is archived');
is($archived[-1] - hex(substr $first, -6) + 1, scalar @archived, '... without a gap');
is($cluster->leader, $leader, 'there was no failover');

done_testing();
