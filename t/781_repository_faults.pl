# "copy" and "restore" need no more of the user's pgbackrest repositories than recovery does, read all of them, and report errors as such.

use strict;
use warnings;

use Backups qw(archive_segment);
use OwnRepository;
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $own = OwnRepository->new('faults', 'retention_full=3');
my $replicator = $own->{node}{config}{postgresql}{authentication}{replication}{username};

sub files { my ($pattern) = @_; my @found = glob "$own->{base}/repo?/archive/shop/$pattern"; return @found; }

$own->fail_over;
$own->{node}->sql($_) for 'ALTER SYSTEM SET autovacuum = off', 'SELECT pg_reload_conf()';    # it would commit
$own->begin_archiving;
like($own->{node}->ctl(qw(check --format json)), qr/^(?=.*restore_impossible).*has no backup/s, 'check reports that no restore is possible');
$own->backup(2);
$own->{node}->sql(q{SELECT pg_create_restore_point('empty')});
$own->backup(1);
unlike($own->{node}->ctl(qw(check --format json)), qr/restore_impossible/, '... until there is a backup');
$own->{node}->sql("REINDEX TABLE pg_database; ALTER ROLE $replicator VALID UNTIL '2020-01-01'");
$own->commit(1);
PatroniCluster::spew("$own->{node}{directory}/patroni.backup", qq({"repository": "$own->{base}/abandoned"}));
like($own->{node}->ctl(qw(copy drops)), qr/^0 (?!.*truncate)/s, 'former built-in backups are not read, and a shared catalog is not listed as truncated');

my $early = $own->{node}->sql('SELECT now()');

$own->commit(2);
$own->use_repos(2);
$own->commit(3);
$own->use_repos(1, 2);
is(scalar files('*/*.history'), 0, 'archiving began after the failover');
is($own->copy('--latest'), '1,2,3', 'a copy has the row that is only in the second repository') or diag $own->{output};
is(scalar(() = $own->{output} =~ /invalid option 'retention_full'/g), 1, "pgBackRest's warning is printed once");
is($own->copy(qw(--name empty)), 'none', 'a restore point is found that only a backup in the second repository precedes') or diag $own->{output};

chmod 0, files('*/*/*.lz4');
like($own->{node}->ctl('copy', @$_), qr/^(?!.*earlier target).*(?:Error|may be incomplete): could not read segment [^\n]*Permission denied/s, "copy $_->[0] reports unreadable WAL as such")
  for [ qw(drops --since), 'Yesterday 14:00' ], [ qw(create --time), $early ];
chmod 0600, files('*/*/*.lz4');

# --- a clone archives its timeline, and then the cluster is lost ---

$own->{archives} = 1;
is($own->by_hand, '1,2,3', 'a clone is promoted');

my $new = OwnRepository->new('new');
my @latest = ($own->as_source, '--latest');

# the repository now looks as after a failover whose former primary has archived its last WAL
$own->{node}->sql('BEGIN; INSERT INTO record VALUES (0); ROLLBACK');
archive_segment($own->{node});
utime time + 60, time + 60, files('*/00000003*/*');
is($new->restore(@latest), '1,2,3', 'a lower timeline without a commit after the branch raises no question') or diag $new->{output};
utime undef, undef, files('*/00000003*/*');
$own->use_repos(2);

my $last = $own->commit(4);

$own->commit(5);
$own->{node}->stop;
$own->use_repos(1, 2);

like($new->{node}->ctl(qw(restore --force), @latest), qr/^1 .*on timeline 2 or on timeline 3.*--timeline 2.*--timeline 3/s, 'new hosts ask which timeline is meant');
utime time + 60, time + 60, files('*/00000003*/*');
like($new->{node}->ctl(@$_, @latest[ 1 .. $#latest ]), qr/^1 .*on timeline 2 or on timeline 3.*--timeline 2/s, "$_->[0] also asks if the clone has archived last")
  for [qw(restore --force --copy)], [qw(copy create)];
my @drops = (qw(copy drops), grep { $_ ne '--copy' } $own->as_source);

like($new->{node}->ctl(@drops), qr/^1 .*on timeline 2 or on timeline 3.*--timeline 2/s, 'the search for drops asks too');
like($new->{node}->ctl(@drops, qw(--timeline 2)), qr/^0 .*This covers the commits/s, '... and accepts the answer');
is($new->restore($own->as_source, '--time', $early), '1', 'no question is asked for a target before the branch') or diag $new->{output};
is($new->{node}->sql("SELECT rolvaliduntil FROM pg_roles WHERE rolname = '$replicator'"), 'infinity', 'an expired system role can log in again');
unlink files('*/*.history'), files('*/00000003*/*'), grep { (split m{/})[-1] gt "$last~" } files('*/*/*');
rmdir for files('*/00000003*');
like($new->{node}->ctl(qw(restore --repo 1), @latest), qr/repo2 has later WAL/, '--repo warns of what it leaves out');

chmod 0, files("*/*/$last*");
like($new->{node}->ctl(@$_, @latest[ 1 .. $#latest ]), qr/^1 .*could not read segment $last.*Permission denied/s, "$_->[0] does not end before an unreadable last segment")
  for [qw(restore --force --copy)], [qw(copy create)];
chmod 0600, files("*/*/$last*");

chmod 0, "$own->{base}/repo2";
like($new->{node}->ctl('restore', @latest), qr/skipping repo2[^\n]*Permission denied/, 'an unreadable repository is reported with the cause');
chmod 0700, "$own->{base}/repo2";
is($new->copy(@latest[ 1 .. $#latest ]), '1,2,3,4', 'without the history file, all WAL of both repositories is replayed') or diag $new->{output};

# --- the second repository expires WAL that the first has missed ---

$new->{cluster}->clean_up;
$own->use_repos(2);
$own->{node}->start;
$own->{cluster}->wait_for_leader;
$own->{node}->sql('CHECKPOINT');    # pgBackRest needs the new timeline in pg_control (db.c, dbBackupStart())
$own->backup(2, qw(--type=full --repo2-retention-full=1));
$own->commit(6);
$own->use_repos(1, 2);
is($own->copy('--latest'), '1,2,3,4,5,6', 'a backup that is followed by a gap yields to a later one in another repository') or diag $own->{output};

done_testing();
