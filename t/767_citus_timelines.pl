# On new hosts, a restore of a Citus cluster asks for the timeline of a group in which a standby was promoted by hand.

use strict;
use warnings;

use Backups qw(archive_segment small_wal wait_for_backups);
use CitusCluster;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my %dcs = (ttl => 30, loop_wait => 1, retry_timeout => 10);
my $repository;
my $old = CitusCluster->new('old', groups => 2, dcs => {%dcs}, config => sub {
	my ($node, $config) = @_;

	small_wal($node, $config);
	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
});

$old->start;
wait_for_backups($_, 1) for $old->groups;
$old->wait_for_metadata;

my @primaries = map { $_->wait_for_leader } $old->groups;
my ($stray) = $old->group(1)->standbys;

$old->coordinator_sql(q{CREATE TABLE commits (id int); SELECT create_distributed_table('commits', 'id', shard_count => 2); INSERT INTO commits VALUES (1)});
like($stray->ctl(qw(pause --wait --group 1)), qr/^0 /, 'the workers are paused');
$stray->sql('SELECT pg_promote()');
archive_segment($stray);
$old->coordinator_sql('SET citus.propagate_set_commands = local; BEGIN; SET LOCAL synchronous_commit = local; INSERT INTO commits VALUES (2); COMMIT');

my @target = ('--time', time_on($primaries[0]));

$_->sql('SET synchronous_commit = local; SELECT pg_current_xact_id(), pg_logical_emit_message(true, $$test$$, $$after$$)') for @primaries;
archive_segment($_) for @primaries;
$_->kill9 for $old->nodes;

# Without these files, only the WAL shows what has happened.
ok(unlink(glob "$repository/backup/*/patroni_bgw.owner"), "the owner's files are lost");

my $new = CitusCluster->new('new', groups => 2, members => 1, dcs => {%dcs}, config => sub {
	my ($node, $config) = @_;

	$config->{scope} = $node->{cluster}{scope} = $old->{scope};
	$config->{postgresql}{parameters}{unix_socket_directories} = $node->{cluster}{sockets};
});
my ($coordinator) = $new->nodes;
my @restore = (qw(restore --force --copy --repository), $repository, @target);

$new->start;
$new->wait_for_metadata;
like($coordinator->ctl(@restore), qr/^1 .*group 1.*on timeline 1 or on timeline 2.*--timeline 1:1.*--timeline 1:2/s, 'the restore asks');
like($coordinator->ctl(@restore, '--timeline', $_), qr/^2 .*such as '1:3,2:5'/s, "\"$_\" is no answer") for '1:', '1:0', '1:1,', '01:1';
like($coordinator->ctl(@restore, '--timeline', '1:1,7:1'), qr/^1 .*there is no group 7/s, 'an unknown group is refused');
like($coordinator->ctl(@restore, qw(--timeline 1:1)), qr/^0 .*Success: the cluster is restored/s, 'it accepts the answer');
is($new->coordinator_sql('SELECT count(*) FROM commits'), 2, "the commit on the worker's primary is there");

done_testing();
