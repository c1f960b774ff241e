# "backup" covers all Citus groups, a new group inherits the backups, and the coordinator creates restore points.

use strict;
use warnings;

use Backups qw(reasons_of small_wal wait_for_backups);
use CitusCluster;
use CitusLedger;
use JSON::PP qw(encode_json);
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $citus = CitusCluster->new('points', groups => 3, members => 1, dcs => { LONG_LEASE }, config => \&small_wal);
my @nodes = $citus->nodes;
my $repository = PatroniCluster::make_directory("$citus->{base}/repository");

sub points { return $citus->group(0)->key_json('backup')->{points}; }

sub wait_for_point
{
	my $before = points()->{recent}[-1]{at};

	return $citus->wait_for('another restore point', sub { my $point = points()->{recent}[-1]; $point->{at} > $before && $point }, every_ms => 500);
}

sub wait_for_failure
{
	my ($pattern) = @_;

	return $citus->wait_for("an attempt fails with $pattern", sub { ((points()->{failure} // {})->{message} // '') =~ $pattern }, every_ms => 500);
}

# Returns a function that ends the transaction.
sub hold_lock
{
	my ($node, $table) = @_;
	my $holder = "FROM pg_stat_activity WHERE query LIKE 'BEGIN; LOCK%' AND wait_event = 'PgSleep'";

	$citus->run_beside("hold-$table", [ 'psql', '-X', '-h', $node->{sockets} // $citus->{sockets}, '-p', $node->{port}, qw(-U postgres -d citus -c),
		"BEGIN; LOCK $table IN ROW SHARE MODE; SELECT pg_sleep(3600)" ], in => $node->{name});
	$node->wait_for_sql("SELECT count(*) = 1 $holder");
	return sub { $node->sql("SELECT pg_terminate_backend(pid) $holder"); $citus->stop_beside("hold-$table", 0); };
}

$citus->start_etcd;
$_->start for @nodes[ 0, 1 ];
$citus->group($_)->wait_until_published for 0, 1;
$citus->wait_for('the worker is registered', sub { ($nodes[0]->try_sql('SELECT count(*) FROM pg_dist_node WHERE isactive', database => 'citus'))[1] eq '2' },
	every_ms => 500);

like($nodes[1]->ctl(qw(backup now)), qr/^1 .*backups are not enabled/s, 'no group has backups at first');
like($nodes[1]->ctl(qw(backup enable --force --encrypt --repository), $repository),
	qr/^0 .*Group 0:.*Success: backup.*Group 1:.*Success: backup.*Success: all groups can be restored to patroni_\d{8}T\d{6}Z/s,
	'"backup enable" on one node backs up all groups, and waits for a restore point');
is($nodes[0]->ctl(qw(backup key)), $nodes[1]->ctl(qw(backup key)), '... with one passphrase');

$nodes[2]->start;
wait_for_backups($citus->group(2), 1);
unlike($nodes[2]->log_text, qr/archive_mode/, 'a new group inherits the backups, without a restart');
$citus->wait_for_metadata;
$nodes[0]->ctl(qw(edit-config --force --group 0 --set backup.point_interval=3));
$citus->wait_for('a point has the new group', sub { "@{ points()->{recent}[-1]{groups} }" eq '0 1 2' }, every_ms => 500);

my $ledger = CitusLedger->new(nodes => [ $nodes[0] ], database => 'citus');
$ledger->create;
$ledger->start;
$ledger->wait_for_transfers(5);
my $point = wait_for_point();
like($nodes[2]->ctl(qw(backup list)), qr/^0 Group 0:.*Group 1:.*Group 2:.*all groups have.*patroni_\S+ .*\| 0,1,2 /s, '"backup list" shows all groups and their points');
is(scalar(() = $nodes[2]->ctl(qw(backup list -f tsv)) =~ /\tfull\t/g), 1, '... but for programs only the own group, as before');
like($nodes[2]->ctl(qw(backup points -f tsv)), qr/^0 .*\t0,1\n.*^$point->{name}\t.*\t0,1,2\s/ms, '"backup points" reads all from the repository');

# This holder has no process, so it is not noticed beforehand.
$nodes[1]->sql(q{BEGIN; LOCK pg_dist_transaction IN ROW SHARE MODE; PREPARE TRANSACTION 'holder'}, database => 'citus');
wait_for_failure(qr/could not lock.*group 1/);    # an attempt gives up a lock that a worker does not grant
$ledger->wait_for_transfers(20);    # and distributed commits continue
$nodes[1]->sql(q{ROLLBACK PREPARED 'holder'}, database => 'citus');

my $release = hold_lock($nodes[1], 'pg_dist_transaction');
wait_for_failure(qr/group 1: a long transaction of process \d+/);    # no lock is requested behind a worker's long transaction
$release->();
wait_for_point();

$release = hold_lock($nodes[0], 'pg_dist_node');
wait_for_failure(qr/group 0: a long transaction of process \d+/);    # or the coordinator's
$citus->soon('... and the verdict reports a lasting failure', sub { reasons_of($nodes[0]) eq 'backup_overdue' }, every_ms => 1000);
$release->();
$ledger->stop;
$ledger->check('no transfer was lost');

like($nodes[0]->ctl(qw(backup now)), qr/^0 .*(?:Success: backup.*){3}Success: all groups/s, '"backup now" covers all groups');
is(scalar @{ $citus->group(2)->key_json('backup')->{backups} }, 2, '... also the last');
$citus->soon('... and the reason is gone', sub { reasons_of($nodes[0]) eq '' }, every_ms => 500);
like($nodes[0]->ctl(qw(backup now --group 1)), qr/^0 (?!.*Group).*Success: backup/s, '--group names one');

sub output { return PatroniCluster::slurp($citus->log_beside('now')); }

$release = hold_lock($nodes[0], 'pg_dist_node');
$citus->run_beside('now', [ 'patroni_ctl', '-c', $nodes[0]{yaml}, qw(backup now) ], in => $nodes[0]{name});
$citus->wait_for('the command waits for its point', sub { output() =~ /Waiting for a restore point/ });
my $state = $citus->group(0)->key_json('backup');
$state->{points}{requested} = $state->{points}{served};
$citus->group(0)->put_key('backup', encode_json($state));
$citus->soon('"backup now" renews a request for a point that was lost', sub { points()->{requested} > $state->{points}{served} });
$release->();
$citus->soon('... and succeeds', qr/Success: all groups can be restored/, \&output);

like($nodes[0]->ctl(qw(backup verify)), qr/^0 .*(?:Group \d:.*was restored and checked.*){3}/s, '"backup verify" checks all groups on this node');
ok($citus->group(2)->key_json('backup')->{verification}{at}, '... and records that in each');

my %other = map { $_ => PatroniCluster::make_directory("$citus->{base}/$_") } qw(first second third fourth fifth);
sub repositories { return join ' ', map { $_->key_json('config')->{backup}{repository} =~ s{.*/}{}r } $citus->groups; }

# A file in place of its stanza fails a group.
my @obstacles = map { PatroniCluster::make_directory("$other{fourth}/$_") . '/' . $citus->group(2)->{scope} . '-2' } qw(archive backup);
PatroniCluster::spew($_, '') for @obstacles;
like($nodes[1]->ctl(qw(backup enable --force --repository), $other{fourth}), qr/^1 .*failed for group 2/s, 'a change of the repository fails for one group');
is(repositories(), 'fourth fourth repository', '... which keeps the former one');
unlink @obstacles;
like($nodes[1]->ctl(qw(backup enable --force --repository), $other{fourth}), qr/^0 (?!.*keeps its own)/s, 'the command is repeated');
is(repositories(), 'fourth fourth fourth', '... and that group follows');

sub timeouts { return join ' ', map { $_->key_json('config')->{postgresql}{parameters}{archive_timeout} // 'none' } $citus->groups; }

$nodes[0]->ctl(qw(edit-config --force --group), $_, '-p', 'archive_timeout=' . ($_ == 2 ? 900 : 600)) for 0 .. 2;
like($nodes[1]->ctl(qw(backup enable --force --replace-settings)), qr/^0 .*keeps its own.*--group 2/s, "--replace-settings runs on a worker's node");
is(timeouts(), 'none none 900', "... and removes only the values that this node's group has too");

like($nodes[1]->ctl(qw(backup enable --force --repository), $other{first}), qr/^0 .*gets the passphrase of the former one/s,
	'the node that has enabled the backups gives another repository');
is(repositories(), 'first first first', '... to all groups');
like($nodes[0]->ctl(qw(backup enable --force --repository), $other{second}), qr/^0 .*keeps its own.*--group 1/s, 'the coordinator gets another repository');
is(repositories(), 'second first second', '... with the group that had inherited the first, but not the one that had chosen it');
like($nodes[2]->ctl(qw(backup enable --force --repository), $other{third}), qr/^0 /, "the same command runs on a worker's node");
is(repositories(), 'second first third', '... and changes only that group');

my ($passphrase) = $nodes[0]->ctl(qw(backup key)) =~ /^0 ([0-9a-f]{64})/ or die "there is no passphrase\n";
for my $node (@nodes)
{
	my $offset = $node->log_size;

	$node->{config}{postgresql}{authentication}{replication}{password} = 'changed by hand';
	$node->reconfigure;
	$node->wait_for_log(qr/could not decrypt/, $offset);
}
{
	local $ENV{PGBACKREST_REPO1_CIPHER_PASS} = $passphrase;
	like($nodes[0]->ctl(qw(backup enable --force)), qr/^0 /, 'after the password was changed by hand, the passphrase is stored again');
}
like($nodes[0]->ctl(qw(backup enable --force --repository), $other{fifth}), qr/^0 /, 'a new repository is enabled');
like($nodes[0]->ctl(qw(backup key)), qr/^0 $passphrase/, '... with the same passphrase, which no password yields');

done_testing();
