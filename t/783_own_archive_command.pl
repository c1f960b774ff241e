# The user's own archive_command or archive_library gets no timeline of a standby that is promoted by hand.
# It gets every other one without a gap or a failure, also in a standby cluster.

use strict;
use warnings;

use Backups qw(archive_segment small_wal);
use PatroniCluster;
use PlainServer qw(pg_ctl);
use Test::More;

sub create_cluster
{
	my ($name, $mode, %dcs) = @_;

	return PatroniCluster->new($name, members => 0, dcs => { ttl => 30, loop_wait => 1, retry_timeout => 10, %dcs }, config => sub {
		my ($node, $config) = @_;
		my $archive = $node->{archive} = PatroniCluster::make_directory("$node->{directory}/archive");
		my %parameters = $mode eq 'on'
		  ? (archive_command => "cp %p $archive/%f", 'basic_archive.archive_directory' => PatroniCluster::make_directory("$archive/library"))
		  : (archive_library => 'basic_archive', 'basic_archive.archive_directory' => $archive);

		small_wal($node, $config);
		$config->{restapi}{allowlist} = ['127.0.0.1'];
		@{ $config->{postgresql}{parameters} }{ 'archive_mode', keys %parameters } = ($mode, values %parameters);
	});
}

sub streams
{
	my ($node) = @_;

	return $node->wait_for_sql(q{SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'});
}

sub stray_ok
{
	my ($node, $timeline, $title) = @_;

	# the supervisor could stop the server before it has an archiver
	$node->freeze('supervisor');
	$node->try_sql('SELECT pg_promote()');
	$node->wait_for_log(qr/not archiving $timeline\S+ this server was promoted without the leader lock/);
	$node->thaw;
	streams($node);
	return is(join(' ', glob "$node->{archive}/$timeline*"), '', $title);
}

# The history file, and each segment from the first of the primary's timeline to a new one.  A segment has 1 MB.
sub archives_ok
{
	my ($node, $primary, $title) = @_;
	my ($timeline, $newest) = archive_segment($primary) =~ /^(.{8})0{8}(.{8})$/;
	my ($first) = PatroniCluster::slurp("$primary->{data_directory}/pg_wal/$timeline.history") =~ m{.*\t0/(\w+)\t}s;
	my @needed = ("$timeline.history", map { sprintf '%s%016X', $timeline, $_ } hex($first) >> 20 .. hex $newest);

	$node->{cluster}->is_soon(sub { join ' ', grep { !-e "$node->{archive}/$_" } @needed }, '', $title);
	return is($node->sql('SELECT failed_count FROM pg_stat_archiver'), 0, '... without a failure');
}

my $cluster = create_cluster('own', 'on');
my ($one, $two) = map { $cluster->add_node("node$_") } 1, 2;

$cluster->start;
$cluster->settle;
is($two->sql(q{SELECT current_setting('archive_command'), current_setting('archive_library')}), "cp %p $two->{archive}/%f|", 'a standby shows the settings as they are');
stray_ok($two, '00000002', 'the command gets nothing of a stray timeline, even before the rewind');
is(join(' ', glob "$two->{archive}/0*"), '', '... and is not called at all, because an asynchronous one would send every waiting file');
$cluster->settle;

my $standby = create_cluster('standby', 'always', standby_cluster => { host => '127.0.0.1', port => $two->{port} });
my ($three, $four) = map { $standby->add_node("node$_") } 3, 4;

$standby->start_etcd;
for my $node ($three, $four)
{
	$node->start;
	streams($node);
}
$two->sql(q{SELECT pg_stat_reset_shared('archiver')});
$cluster->switch_to($two);
archives_ok($two, $two, 'the same member archives after a switchover');
archives_ok($_, $two, "$_->{name} of a standby cluster archives that timeline") for $three, $four;

# --- the postmaster keeps the settings for each new archiver ---

sub archives_to
{
	my ($directory, $title) = @_;
	my @segments;

	# a connection wakes the postmaster, which otherwise takes a minute to replace an archiver
	return $cluster->is_soon(sub {
		push @segments, $two->sql(q{SELECT pg_walfile_name(pg_switch_wal()) FROM pg_logical_emit_message(false, 'test', '')}, reconnect => 1);
		return 0 < grep { -e "$directory/$_" } @segments;
	}, 1, $title, every_ms => 1000);
}

sub kill_archiver
{
	my $query = q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'};
	my $pid = $two->sql($query);

	kill 'KILL', $pid;
	return $cluster->wait_for('there is a new archiver', sub { ($two->try_sql("$query AND pid <> $pid", reconnect => 1))[1] }, every_ms => 500);
}

for my $directory (map { PatroniCluster::make_directory("$two->{archive}/$_") } qw(first second))
{
	$two->sql($_) for "ALTER SYSTEM SET archive_command = 'cp %p $directory/%f'", 'SELECT pg_reload_conf()';
	archives_to($directory, 'a reload changes the command');
	is($two->sql(q{SELECT setting FROM pg_settings WHERE name = 'archive_command'}), "cp %p $directory/%f", '... and pg_settings');
}
$two->ctl(qw(pause --wait));    # or there could be a failover
kill_archiver();
$two->ctl(qw(resume --wait));
$cluster->settle;
archives_to("$two->{archive}/second", 'it is used after a crash');
$two->sql($_) for q{ALTER SYSTEM SET archive_command = ''}, 'ALTER SYSTEM SET archive_library = basic_archive', 'SELECT pg_reload_conf()';
archives_to("$two->{archive}/library", 'a reload changes to a library');
$two->sql($_) for 'ALTER SYSTEM RESET ALL', 'SELECT pg_reload_conf()';
archives_to($two->{archive}, '... and back');

# --- other promotions ---

$cluster->settle;
like($one->ctl(qw(detach --force)), qr/^0 /, 'a standby is detached');
$two->stop;
$one->sql('SELECT pg_promote()');
archives_ok($one, $one, '... and archives after its promotion');
pg_ctl($one, qw(stop -m immediate));

like($three->ctl(qw(promote-cluster --force --accept-data-loss)), qr/^0 /, 'the standby cluster is promoted');
archives_ok($_, $three, "$_->{name} archives its new timeline") for $three, $four;
$standby->settle;
stray_ok($four, sprintf('%08X', 1 + hex substr archive_segment($three), 0, 8), 'a library gets nothing of a stray timeline');

done_testing();
