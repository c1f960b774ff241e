# A member starts without the contents of a tablespace that has no permanent relation, and only then.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('scratch', members => 1, dcs => { LONG_LEASE });
my ($node) = $cluster->nodes;
my $record = "$node->{data_directory}/patroni.tablespaces";
my %volume = map { $_ => PatroniCluster::make_directory("$cluster->{base}/$_") } qw(scratch tables unlogged home recent);

sub move { my ($from, $to) = @_; return rename($from, $to) || die "could not rename $from: $!\n"; }
sub version_directory { my ($name) = @_; return (glob quotemeta($volume{$name}) . '/PG_*')[0]; }

# Start the member with an empty volume, and expect it to wait.
sub blocks_start
{
	my ($name, $what) = @_;
	my $directory = version_directory($name);
	my $offset = $node->log_size;

	move($directory, "$volume{$name}.away");
	$node->start;
	$node->wait_for_log(qr/incomplete data: tablespace \d+ is empty: "\Q$volume{$name}\E"/, $offset);
	$cluster->wait_for('the hint has the command', sub { join('', $cluster->patroni_ctl('list')) =~ /mkdir\s+-p\s+'\Q$directory\E'/ }, every_ms => 300);
	$node->stop;
	ok(!-e $directory, "$what blocks the start");
	return move("$volume{$name}.away", $directory);
}

$cluster->start;
$node->sql("CREATE TABLESPACE $_ LOCATION '$volume{$_}'") for sort keys %volume;
$node->sql($_) for 'CREATE DATABASE app TABLESPACE home', 'CREATE UNLOGGED TABLE u () TABLESPACE unlogged',
	'CREATE TABLE dropped () TABLESPACE scratch', 'BEGIN; CREATE TABLE aborted () TABLESPACE scratch; ROLLBACK',
	'CREATE TABLE parted (i int) PARTITION BY LIST (i) TABLESPACE scratch', 'DROP TABLE dropped';
$node->sql($_, database => 'app') for 'CREATE TABLE t TABLESPACE tables AS SELECT 1 AS i', 'VACUUM FULL pg_class';
is($node->sql(q{SELECT to_regclass('t')}), '', 'the table is in another database');

# At the power failure, the catalog files have a temporary table, but not yet the newest permanent one.
$node->sql('CREATE TEMP TABLE passing TABLESPACE scratch AS SELECT 1; CHECKPOINT');
$node->sql('CREATE TABLE recent TABLESPACE recent AS SELECT 1');
my $oid = $node->sql(q{SELECT oid FROM pg_tablespace WHERE spcname = 'recent'});
$cluster->wait_for('the table is recorded', sub { -e $record && PatroniCluster::slurp($record) =~ /^$oid$/m });
$node->kill9;
blocks_start('recent', 'a table that is newer than the checkpoint');

# As after an upgrade from a version that has recorded nothing.
unlink $record or die "could not remove $record: $!\n";
blocks_start('tables', 'without a record, a table');
blocks_start('unlogged', 'an unlogged table');
blocks_start('home', 'a database');
remove_tree(version_directory('scratch'));
$node->start;
$cluster->wait_for_leader;
is($node->sql('CREATE TEMP TABLE again TABLESPACE scratch AS SELECT 1; TABLE again'), 1, 'an emptied tablespace for temporary tables works again');

$node->stop;
remove_tree($volume{scratch});
$node->start;
$cluster->wait_for_leader;
like($node->log_text, qr/install -d .*"\Q$volume{scratch}\E\/PG_\d+_\d+"/, 'if its location is gone too, the member starts and logs the command');

done_testing();
