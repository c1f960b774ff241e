# run as root
# REPACK (CONCURRENTLY) of PostgreSQL 19 has a slot outside max_replication_slots.  The verdict names it if it retains
# WAL, the standbys get no copy of it, and the command completes in a cluster.

use strict;
use warnings;

use PatroniCluster;
use SmallDisks;
use Test::More;

my ($major) = (PatroniCluster::run_command([ PatroniCluster::program('postgres'), '-V' ]))[1] =~ /(\d+)/;
plan skip_all => 'needs PostgreSQL 19 or later' if $major < 19;

my $cluster = SmallDisks::start('repack', parameters => { max_prepared_transactions => 1 });
my $leader = $cluster->settle;
my ($standby) = $cluster->standbys;
my $logical = q{SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'};

$leader->sql('CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders SELECT generate_series(1, 1000)');

# The slot's snapshot waits for this transaction.
$leader->sql(q{BEGIN; INSERT INTO filler DEFAULT VALUES; PREPARE TRANSACTION 'open'});
$cluster->run_beside(repack => [ qw(psql -X -d postgres -U postgres -h), $cluster->{sockets}, '-p', $leader->{port}, '-c', 'REPACK (CONCURRENTLY) orders' ]);
$leader->wait_for_sql("SELECT ($logical) = 1");
$cluster->wait_for('the volume is short of space', sub { SmallDisks::write_wal($leader, 2); $leader->findings->{disk_low} }, every_ms => 500);
like($leader->findings->{disk_low}, qr/of WAL are retained for slot "\w*repack\w*"/, 'the verdict names the slot');
is($standby->sql($logical), 0, 'the standby has no copy of it');

$leader->sql(q{COMMIT PREPARED 'open'});
$cluster->soon('the command completes', qr/^REPACK$/m, sub { PatroniCluster::slurp($cluster->log_beside('repack')) });
$cluster->stop_beside('repack');
$cluster->wait_until_replayed;
is($standby->sql('SELECT count(*) FROM orders'), 1000, 'the standby has the rewritten table');

done_testing();
