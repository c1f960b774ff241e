# run as root
# What fills a volume gets the least harmful remedy: no slot is lost, and only other files cause a failover.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

my $cluster = SmallDisks::start('remedies', disk => { discard_unarchived_wal_and_slots => JSON::PP::true });
my $leader = $cluster->settle;
my ($standby) = $cluster->standbys;
my $has_feed = q{SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = 'feed' AND NOT temporary AND restart_lsn IS NOT NULL};
my $write = 'INSERT INTO filler DEFAULT VALUES';

sub accepts_writes { return $cluster->wait_for('writes are accepted', sub { $leader->error_of($write) eq '' }, every_ms => 200); }

# So many megabytes of rows, after a pause for each tenth.
sub rows
{
	my ($mb, $seconds) = @_;

	return "SELECT repeat('x', 100000) AS x, pg_sleep($seconds) FROM generate_series(1, 10 * $mb)";
}

sub report { my ($mb) = @_; return $leader->error_of('WITH r AS MATERIALIZED (' . rows($mb, 0.01) . ') SELECT count(x) FROM r'); }

$cluster->edit_config({ slots => { feed => { type => 'logical', database => 'postgres', plugin => 'pgoutput' } } });
$standby->wait_for_sql($has_feed);
$leader->sql(<<'END');
CREATE ROLE app LOGIN;
CREATE UNLOGGED TABLE kept AS SELECT 1;
CREATE UNLOGGED TABLE staging (x text);
ALTER TABLE staging ALTER x SET STORAGE EXTERNAL;
CREATE TABLE parent (i int) PARTITION BY LIST (i);
CREATE TABLE part PARTITION OF parent DEFAULT;
CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO filler DEFAULT VALUES; END';
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION audit();
END

SmallDisks::write_wal($leader, 28);
$cluster->wait_for('the slot retains half of what fits', sub {
	my %wal = $leader->rest('/metrics')->{content} =~ /^patroni_wal_(retained|limit)_bytes\S* (\d+)$/mg;

	return 1 if $wal{retained} > $wal{limit} / 2 + 2**20;
	SmallDisks::write_wal($leader, 1);
	return 0;
}, every_ms => 200);
like($leader->wait_for_finding('slot_forgotten'), qr/behind by \d+ (?:s|min), \d+ MB of WAL.*pg_drop_replication_slot\('feed'\)/, 'a forgotten slot is reported');

is(report(SmallDisks::free_mb($leader) - 4), '', 'a report that fits succeeds');
like(report(100), qr/53100: canceling statement because a volume/, 'one that does not is canceled');
accepts_writes();

like($leader->error_of('INSERT INTO staging SELECT x FROM (' . rows(100, 0.04) . ') AS s'), qr/53100: canceling statement/, 'so is a running load into an unlogged table');
$cluster->wait_for('the verdict names those tables', sub { ($leader->findings->{disk_full} // '') =~ /unlogged and temporary tables use/ }, every_ms => 200);
like($leader->error_of($_), qr/53100: cannot write/, "rejected: $_")
  for "INSERT INTO staging VALUES ('x')", 'VACUUM FULL filler', 'REINDEX TABLE staging', 'EXPLAIN ANALYZE CREATE TABLE other AS SELECT 1',
  "DROP TABLE IF EXISTS absent\\; $write", 'GRANT ALL ON filler TO app';
like($leader->error_of('SET patroni.ignore_disk_full = on', user => 'app'), qr/permission denied/, 'only a superuser has the override');
is($leader->error_of($_), '', "accepted: $_")
  for "SET patroni.ignore_disk_full = on; $write", 'ALTER ROLE app NOLOGIN', 'ALTER TABLE parent DETACH PARTITION part', 'DROP TABLE part',
  'ALTER EVENT TRIGGER audit DISABLE', 'VACUUM filler', 'TRUNCATE staging';
accepts_writes();
is($cluster->leader, $leader, 'there was no failover');
is($leader->sql('SELECT count(*) FROM kept'), 1, '... which would have emptied the unlogged tables');
is($leader->sql($has_feed), 't', 'the slot is still valid');
unlike($_->log_text, qr/discarding|PANIC/, "$_->{name} has neither discarded WAL nor crashed") for $cluster->nodes;

$cluster->edit_config({ disk => { discard_unarchived_wal_and_slots => JSON::PP::false, max_retained_wal => '25MB' } });
$leader->wait_for_finding('wal_kept');
like($leader->error_of($write), qr/53100/, 'at a limit in bytes, writes are rejected');
$cluster->edit_config({ disk => { discard_unarchived_wal_and_slots => JSON::PP::true, max_retained_wal => '25MB' } });
$leader->wait_for_log(qr/discarding the WAL that was retained for slot "feed"/);
accepts_writes();
$cluster->edit_config({ slots => undef, disk => { discard_unarchived_wal_and_slots => JSON::PP::false } });
$leader->wait_for_sql(q{SELECT kind = 'kept' FROM patroni.slot WHERE name = 'feed'});
$leader->sql(q{SELECT pg_drop_replication_slot('feed')});
$leader->sql('CHECKPOINT');
$cluster->settle;

# Other files take whatever the server frees, until it is replaced.
my $other = "$leader->{directory}/small/other";
$cluster->wait_for('the other member leads', sub {
	my $mb = SmallDisks::free_mb($leader) - 1;

	system('dd', 'if=/dev/zero', "of=$other", 'bs=512K', 'count=' . ($mb > 0 ? 2 * $mb : 1), qw(oflag=append conv=notrunc status=none))
	  if !$leader->findings->{disk_full};
	return $leader->log_text =~ /this server is stalled, and another.*its WAL volume is full/;
}, every_ms => 500);
is($cluster->wait_for_leader(not => $leader), $standby, 'other files cause a failover');
unlink $other;
$cluster->settle;

$leader->stop;
$standby->wait_for_sql("SELECT count(*) = 0 FROM patroni.member WHERE name = '$leader->{name}' AND state <> 'absent'");
is(SmallDisks::write_wal($standby, 75), '', 'an absent member does not fill the primary, even without disk.discard_unarchived_wal_and_slots');

done_testing();
