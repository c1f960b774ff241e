# run as root
# A private copy has the data of its target, affects nothing else, and gives way when its volume fills.

use strict;
use warnings;

use JSON::PP qw(decode_json);
use PatroniCluster;
use Restores qw(backed_up_cluster time_on);
use Test::More;

plan skip_all => 'a small file system needs root' if $< != 0;
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = backed_up_cluster('copy', members => 1);
my ($node) = $cluster->nodes;
my $volume = "$node->{directory}/volume";
my $superuser = $node->sql('SELECT current_user');

plan skip_all => 'no file system can be mounted here' unless $cluster->mount_tmpfs($volume, '256m');

sub copies { return { map { $_->{Name} => $_ } @{ decode_json($node->ctl(qw(copy list --format json)) =~ s/^0 //r) } }; }

sub in_copy
{
	my ($name, $database, $sql) = @_;
	my (undef, $out, $err) = PatroniCluster::run_command(
		[ PatroniCluster::as_user(), "$ENV{PG_BINDIR}/psql", qw(-XAtq -p 5432 -U), $superuser, '-h', copies()->{$name}{Host}, '-d', $database ], input => $sql);

	return $out ne '' ? $out : $err;
}

sub becomes
{
	my ($name, $state) = @_;

	return $cluster->wait_for("$name is $state", sub { copies()->{$name}{State} eq $state }, every_ms => 300);
}

sub add_tablespace
{
	my ($name) = @_;
	my $path = PatroniCluster::make_directory("$node->{directory}/$name");

	return $node->sql("CREATE TABLESPACE $name LOCATION '$path';\n\\connect shop\nCREATE TABLE $name TABLESPACE $name AS SELECT 1 AS id");
}

# The backup has a setting that would archive, and one of two tablespaces.
$node->sql("CREATE DATABASE $_ STRATEGY file_copy") for qw(shop other);
$node->sql("ALTER SYSTEM SET archive_mode = 'always'");
add_tablespace('early');
like($node->ctl(qw(backup now)), qr/^0 /, 'there is a backup');
add_tablespace('late');
$node->sql("\\connect other\nCREATE TABLE unwanted AS SELECT 1");
$node->sql(q{CREATE SUBSCRIPTION feed CONNECTION 'host=/nonexistent' PUBLICATION feed WITH (connect = false); ALTER SUBSCRIPTION feed ENABLE});
my $time = time_on($node);
$node->sql("\\connect shop\nUPDATE early SET id = 2; UPDATE late SET id = 2; CHECKPOINT");
my $files = sub { join ' ', map { $_ => (stat)[ 1, 7, 9 ] } glob "$node->{directory}/{early,late}/*/*/*" };
my $before = $files->();

like($node->ctl('copy', @$_), qr/^2 /, "usage error: copy @$_") for ['create'], ['open'], [qw(remove ../x)], [qw(remove --latest)];
like($node->ctl(qw(copy remove)), qr/^1 .*has no copy "past"/s, 'an unknown copy cannot be removed');
like($node->ctl(qw(copy create --latest --directory), $node->{data_directory}), qr/^1 .*inside the data directory/s, 'the data directory is refused');
like($node->ctl(qw(copy create --name missing)), qr/^1 (?!.*Restoring).*the target is not in the WAL/s, 'so is an unknown target, before the fetch');
$cluster->mount_tmpfs("$node->{directory}/tiny", '512k') or die;
like($node->ctl(qw(copy create --time), $time, '--directory', "$node->{directory}/tiny"),
	qr/^1 (?!.*not in the WAL).*could not write a copy of segment .*repo1: .*Hint: Check the free space on the volume of ".*tiny/s, 'a volume without space for a segment is not taken for missing WAL');

my @create = (qw(copy create --database shop --time), $time);
my $gate = "$cluster->{gate}.fetch";
PatroniCluster::spew($gate, '');
$cluster->run_beside('copy', [ $ENV{PATRONI_CTL}, '-c', $node->{yaml}, @create ]);
$cluster->wait_for('the backup is fetched', sub { -e "$gate.reached" });
is(copies()->{past}{State}, 'creating', 'a copy is listed while it is created');
like($node->ctl(qw(copy remove)), qr/^1 .*is being created/s, '... and is not removed');
$cluster->stop_beside('copy', 'KILL');
unlink $gate;
becomes('past', 'interrupted');

like($node->ctl(@create), qr/^0 .*Success: copy "past" is running.*copy restore past -d shop -t TABLE/s, 'an interrupted command can be repeated');
like($node->ctl(@create), qr/^1 .*exists already/s, 'a running copy is not replaced');
is(in_copy('past', 'shop', 'TABLE early; TABLE late'), "1\n1", 'it has the rows of the target');
is($files->(), $before, "the member's tablespaces are untouched");
like(in_copy('past', 'other', 'SELECT 1'), qr/"other" does not exist/, 'the other database is left out');
my $data = in_copy('past', 'shop', 'SHOW data_directory');
my $oid = $node->sql(q{SELECT oid FROM pg_database WHERE datname = 'other'});
is((stat "$data/base/$oid/1255")[12], 0, '... and takes no space');
like(in_copy('past', 'shop', 'DELETE FROM early'), qr/read-only transaction/, 'sessions are read-only');
is(in_copy('past', 'shop', q{SELECT current_setting('listen_addresses'), current_setting('max_worker_processes')}), '|0',
	'it has no TCP port, and cannot run the worker of a scheduler');
is((stat "$data/.s.PGSQL.5432")[2] & oct 77, 0, 'its socket is private');
is(in_copy('past', 'shop', q{SELECT subenabled, (SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'logical|archiver|patroni') FROM pg_subscription}),
	't|0', 'there is no process for the subscription, for archiving or for HA');

like($node->ctl(qw(pause --wait)), qr/^0 /, 'the cluster is paused');
my @second = (qw(copy create second --latest --directory), $volume, '--bin-dir', $ENV{PG_BINDIR});
like($node->ctl(@second), qr/^0 /, 'a second copy is on another volume');
is(in_copy('second', 'shop', "TABLE late;\n\\connect other\nTABLE unwanted"), "2\n1", '... with the latest rows of all databases');
system('fallocate', '-l', '110M', "$volume/filler") == 0 or die;
becomes('second', 'failed');
is(join(' ', glob "$volume/*"), "$volume/filler", 'it is deleted before the volume is full');
like(copies()->{second}{Failure}, qr/MB free/, '... and the list has the cause');
like($node->ctl(@second), qr/^1 .*MB are needed.*--directory/s, 'a copy that does not fit is refused');

my ($postmaster) = PatroniCluster::slurp("$data/postmaster.pid") =~ /(\d+)/;
my ($agent) = PatroniCluster::slurp("/proc/$postmaster/status") =~ /^PPid:\s*(\d+)/m;
PatroniCluster::slurp("/proc/$agent/cmdline") =~ /copy-agent/ or die 'the server has no agent';
kill 'KILL', $agent;
becomes('past', 'stopped');    # the server does not run without the process that watches the space

# The member's tablespaces now lead into the copy, and into the scratch directory of a verification.
my $scratch = PatroniCluster::make_directory("$volume/patroni-verify-$cluster->{scope}");
my %links = ("$node->{data_directory}/pg_tblspc/1" => $data, "$node->{data_directory}/pg_tblspc/2" => $scratch);
symlink $links{$_}, $_ or die "$_: $!" for keys %links;
like($node->ctl(@$_), qr/^1 .*it is in use for/s, "@$_[0, 1] refuses files that the member uses")
  for [qw(copy remove)], \@create, [ qw(backup verify --directory), $volume ];
ok(-e "$data/PG_VERSION" && -d $scratch, '... and leaves them');
unlink keys %links;
like($node->ctl(qw(copy remove), $_), qr/^0 /, "$_ is removed") for qw(past second);
ok(!%{ copies() } && !-e $data, 'nothing is left');
is(join(' ', glob "$cluster->{repository}/archive/*/*/00000002*"), '', 'nothing was archived');
done_testing();
