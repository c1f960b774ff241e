# Without the section "citus", prepared transactions are recovered in every database that has the extension,
# as soon as a standby is promoted.  The metadata is left alone, and the databases can be dropped.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();

# the recovery of Citus itself is off, so that only ours can pass the test
my $cluster = PatroniCluster->new('recovery', members => 2, dcs => { LONG_LEASE },
	parameters => { shared_preload_libraries => 'citus', max_prepared_transactions => 10, 'citus.recover_2pc_interval' => -1,
		'citus.node_conninfo' => 'sslmode=prefer' },
	config => sub { unshift @{ $_[1]{postgresql}{pg_hba} }, 'host all postgres 127.0.0.1/32 trust' });
my @in = (database => 'shop');

$cluster->start;
my $old = $cluster->leader;
my ($new) = $cluster->standbys;

$old->sql('CREATE DATABASE shop');
$old->sql(<<"END_OF_SQL", @in);
CREATE EXTENSION citus;
CREATE TABLE part (name text);
SELECT citus_set_coordinator_host('$new->{host}', $new->{port});
INSERT INTO pg_dist_transaction (groupid, gid) VALUES (0, 'citus_0_1_999991_0');
BEGIN; INSERT INTO part VALUES ('decided'); PREPARE TRANSACTION 'citus_0_1_999991_0';
BEGIN; INSERT INTO part VALUES ('undecided'); PREPARE TRANSACTION 'citus_0_1_999992_0';
END_OF_SQL
is($old->sql('SELECT count(*) FROM pg_prepared_xacts'), 2, 'two transactions are prepared');

$cluster->switch_to($new);
$cluster->is_soon(sub { $new->sql('SELECT count(*) FROM pg_prepared_xacts') }, 0, 'the new primary recovers them');
is($new->sql('SELECT name FROM part', @in), 'decided', 'only the one with a commit record is committed');
$cluster->is_soon(sub { $new->sql('SELECT count(*) FROM pg_dist_transaction', @in) }, 0, 'and that record is deleted');
is($new->sql('SELECT count(*) FROM pg_dist_node', @in), 1, 'no node was added');
$cluster->is_soon(sub { ($new->try_sql('DROP DATABASE shop'))[0] }, 0, 'the database can be dropped');

done_testing();
