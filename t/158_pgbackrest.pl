# With pgBackRest: a cluster is restored to a point in time, members are made from the backup, also without a leader,
# and no failover leaves a hole in the archive.
#
# RUNS=10 makes so many failovers, and restores twice as many points in time.

use strict;
use warnings;

use List::Util qw(shuffle);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
my $runs = $ENV{RUNS} || 1;

# The archive is out of reach for a member while it has the file "no_archive".
my ($base, $tool);

sub with_archive
{
	my ($node, $config) = @_;

	$base //= $node->{cluster}{base};
	$tool = "pgbackrest --config=$base/pgbackrest.conf --stanza=main";
	my $here = "$tool --pg1-path=$node->{data_directory}";

	$config->{postgresql}{parameters} = { archive_mode => 'on', restore_command => "$here archive-get %f %p",
		archive_command => "test ! -e ../no_archive && $here archive-push %p" };
	$config->{postgresql}{create_replica_methods} = ['pgbackrest'];
	$config->{postgresql}{pgbackrest} = { command => "$here --delta restore", map { $_ => JSON::PP::true } qw(keep_data no_params no_leader) };
	push @{ $config->{bootstrap}{initdb} }, { 'wal-segsize' => 1 };
}

sub restored_to
{
	my ($time, $node, $config) = @_;

	$config->{bootstrap}{method} = 'pgbackrest';
	$config->{bootstrap}{pgbackrest} = { no_params => JSON::PP::true, keep_existing_recovery_conf => JSON::PP::true,
		command => "$tool --pg1-path=$node->{data_directory} --type=time '--target=$time' restore" };
}

my $origin = PatroniCluster->new('origin', members => 1, dcs => { LONG_LEASE }, config => \&with_archive);
my ($first) = $origin->nodes;

sub pgbackrest
{
	my ($status, $out, $err) = PatroniCluster::run_command([ split(/ /, $tool), @_ ], timeout => 300);

	plan skip_all => 'this pgBackRest is older than the server' if "$out$err" =~ /unexpected control version/;
	die "pgbackrest @_: $out $err" if $status != 0;
}

PatroniCluster::spew("$base/pgbackrest.conf", "[global]\nrepo1-path=$base/repository\nlock-path=$base/locks\nspool-path=$base/spool\n"
	  . "log-level-file=off\ncompress-type=lz4\nrepo1-bundle=y\nstart-fast=y\n");
$origin->start;
pgbackrest("--pg1-path=$first->{data_directory}", "--pg1-port=$first->{port}", "--pg1-socket-path=$origin->{sockets}", '--pg1-user=postgres', $_)
  for qw(stanza-create backup);
# pgBackRest takes a backup that has ended in an earlier second
$first->sql('CREATE TABLE marks (id int); SELECT pg_sleep(1)');
my $before_mistake = $first->sql('SELECT clock_timestamp()');
$first->sql('DROP TABLE marks');
$first->stop;
$origin->stop_etcd;

my $cluster = PatroniCluster->new('pgbackrest', members => 4, dcs => { ttl => 10, retry_timeout => 3 },
	config => sub { with_archive(@_); restored_to($before_mistake, @_) });
my ($one, $two, @others) = $cluster->nodes;
$cluster->start($one);
$_->start for @others;
$cluster->wait_until_published;
is($_->sql('SELECT count(*) FROM marks'), 0, "$_->{name} has the table that was dropped") for $one, @others;

$two->{config}{tags} = { nofailover => JSON::PP::true };
$two->write_config;
$_->stop for @others, $one;
$two->start;
$two->wait_for_sql('SELECT pg_is_in_recovery()');
like($two->log_text, qr/Rule "clone-alone"/, 'a fourth member is made from the backup while nobody leads');
$one->start;
$cluster->wait_for_leader(is => $one);
$others[0]->start;
$cluster->wait_until_published;

my $kept = "$two->{data_directory}/base/1/1255";
my $offset = $two->log_size;
link $kept, "$two->{directory}/kept" or die "$kept: $!";
$one->sql("SELECT patroni.reinitialize('$two->{name}')");
$two->wait_for_log(qr/started streaming WAL/, $offset);
is((stat $kept)[3], 2, 'a delta restore keeps the files that have not changed');
$cluster->wait_until_published;

# Each mark is in a file of WAL that only the primary which is about to die would archive.
my @times;
for (1 .. $runs)
{
	my $old = $cluster->wait_for_leader;

	PatroniCluster::spew("$old->{directory}/no_archive", '');
	push @times, $old->sql('INSERT INTO marks VALUES (1); SELECT clock_timestamp() FROM pg_switch_wal()') for 1 .. 3;
	$old->sql('CREATE TEMP TABLE t ()');
	$cluster->wait_until_failover_ready;
	$cluster->wait_until_replayed;
	$old->kill9;
	$cluster->wait_for_leader(not => $old);
	unlink "$old->{directory}/no_archive";
	$old->start;
	$cluster->wait_until_published;
}
my $leader = $cluster->wait_for_leader;

$two->{config}{tags}{nostream} = JSON::PP::true;
$two->reconfigure;
$cluster->is_soon(sub { $cluster->key_json('members/node2')->{replication_state} }, 'in archive recovery', 'nostream ends the stream');
push @times, $leader->sql('INSERT INTO marks VALUES (1); SELECT clock_timestamp()');
$leader->sql('INSERT INTO marks VALUES (1); SELECT pg_switch_wal()');
$cluster->is_soon(sub { $two->sql('SELECT count(*) FROM marks') }, @times + 1, 'and WAL comes by the restore_command of the parameters');
$_->stop for $cluster->standbys, $leader;

# The last one is behind all failovers.
for my $index ($#times, (shuffle 0 .. $#times - 1)[ 0 .. 2 * $runs - 2 ])
{
	my $restored = PatroniCluster->new("restored$index", members => 1, dcs => { LONG_LEASE }, parameters => { archive_mode => 'off' },
		config => sub { restored_to($times[$index], @_) });

	$restored->start;
	is($restored->leader->sql('SELECT count(*) FROM marks'), $index + 1, "the time after mark $index is restored");
	$restored->leader->stop;
	$restored->stop_etcd;
}

done_testing();
