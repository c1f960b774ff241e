# The recovery procedures of docs/multisite.md, each until all members of both sites stream again.
# Those that wait for the site lease to expire run only with PATRONI_TEST_LONG=1.

use strict;
use warnings;

use IPC::Run ();
use PatroniCluster;
use Test::More;

my $is_long = $ENV{PATRONI_TEST_LONG};
my ($witness, $n_witnesses);

sub start_witness
{
	$witness = PatroniCluster->new('witness', commands => { timeout => 400 } . ++$n_witnesses, members => 0);
	$witness->start_etcd;
	return;
}

sub section
{
	my ($site) = @_;

	return { name => $site->{name}, scope => 'witness', mode => 'manual', maximum_lag_on_failover => '1MB', ttl => $is_long ? 20 : 60,
		etcd3 => { hosts => "127.0.0.1:$witness->{etcd_port}" } };
}

sub site
{
	my ($name) = @_;

	return PatroniCluster->new($name, commands => { timeout => 400 }, members => 2, dcs => { ttl => $is_long ? 10 : 30, loop_wait => 1, retry_timeout => $is_long ? 4 : 10 },
		parameters => { max_slot_wal_keep_size => '8MB', wal_keep_size => '16MB' },
		config => sub {
			my ($node, $config) = @_;

			$config->{multisite} = section($node->{cluster});
			$config->{restapi}{allowlist} = ['127.0.0.1'];
			push @{ $config->{bootstrap}{initdb} }, { 'wal-segsize' => 1 };
		});
}

start_witness();
my ($north, $south) = map { site($_) } qw(north south);

sub reasons { my ($node) = @_; return ($node->try_sql('SELECT reason FROM patroni.site WHERE is_local'))[1]; }

sub reconfigure
{
	my ($change, @nodes) = @_;

	for my $node (@nodes)
	{
		$change->($node->{config}, $node);
		$node->write_config;
		$node->reload if $node->is_started;
	}
	return;
}

sub use_witness { my (@nodes) = @_; return reconfigure(sub { $_[0]{multisite} = section($_[1]{cluster}) }, @nodes); }

sub write_mark
{
	my ($site, $mark) = @_;

	return $site->wait_for_leader->sql("CREATE TABLE IF NOT EXISTS marks (mark text); INSERT INTO marks VALUES ('$mark')");
}

sub all_follow
{
	my ($site, $what) = @_;

	write_mark($site, $what);
	for my $node (map { $_->nodes } $north, $south)
	{
		$node->{cluster}->wait_for("$what: $node->{name} of $node->{cluster}{name} is healthy and has a new write", sub {
			($node->try_sql("SELECT verdict FROM patroni.health, marks WHERE mark = '$what'"))[1] eq 'healthy';
		}, every_ms => 200, or_undef => 1) or die "$what: $node->{name} is not healthy or lacks the write\n" . $node->{cluster}->ctl('list');
	}
	return is(join('', sort map { $_->sql('SELECT count(*) FROM pg_stat_wal_receiver') } map { $_->nodes } $north, $south), '0111', "$what: all members stream");
}

# In steps, so that the site's own standby keeps up.
sub write_wal
{
	my ($site, $megabytes) = @_;

	for (1 .. $megabytes / 4)
	{
		$site->leader->sql(q{SELECT pg_logical_emit_message(true, 'filler', repeat('x', 4200000))});
		$site->wait_until_replayed;
	}
	return $site->leader->sql('CHECKPOINT');
}

sub power_off { my ($site) = @_; $_->freeze('all') for $site->nodes; $_->kill9 for $site->nodes; $_->thaw for $site->nodes; return; }
sub power_on { my ($site) = @_; $_->remove_traces for $site->nodes; $_->start for $site->nodes; return; }

sub move_witness
{
	my ($primary, $standby) = $north->nodes;
	my $file = "$north->{base}/new.yml";
	my $writer = $north->writer(interval_ms => 50, patience_ms => 0, connect_ms => 60_000);
	my ($old, $output) = ($witness, '');

	start_witness();
	PatroniCluster::spew($file, PatroniCluster::yaml({ %{ $primary->{config} }, multisite => section($north) }));
	like($south->ctl(qw(site-move-witness --force), $file), qr/^1 .*in the primary site/s, 'the standby site cannot move the witness');

	my $run = IPC::Run::start([ qw(patroni_ctl -c), $primary->{yaml}, qw(site-move-witness --force), $file ], \undef, '>&', \$output, IPC::Run::timeout(180));

	$run->pump until $output =~ /Now set the new witness/;
	$run->kill_kill;
	use_witness($south->nodes, $standby, $primary);
	like($north->ctl(qw(site-move-witness --force), $file), qr/^0 .*Success: both sites use the new witness/s, 'an interrupted move is continued');
	$old->stop_etcd;
	all_follow($north, 'witness moved');
	is($writer->stop->{errors}, 0, 'no write has failed');
	return;
}

sub rebuild
{
	$_->stop for sort { ($a == $south->leader) <=> ($b == $south->leader) } $south->nodes;
	write_wal($north, 32);
	power_on($south);
	$south->wait_for('the standby site lacks WAL', sub { grep { $_->log_text(0) =~ /run patroni_ctl site-rebuild/ } $south->nodes }, every_ms => 200);
	like($north->ctl(qw(site-rebuild --force)), qr/^1 .*not a standby site/s, 'the primary site is not rebuilt');

	my $offset = $north->leader->log_size;

	$north->leader->sql($_) for 'ALTER SYSTEM SET log_replication_commands = on', 'SELECT pg_reload_conf()';
	like($south->ctl(qw(site-rebuild --force)), qr/^0 .*Success: all members of this site receive WAL/s, 'site-rebuild');
	is(scalar(() = $north->leader->log_text($offset) =~ /replication command: BASE_BACKUP.*TARGET 'client'/g), 1, 'makes one copy across the link');
	all_follow($north, 'site rebuilt');
	like($south->ctl(qw(site-rebuild --force)), qr/^0 Nothing to do/, 'and does nothing the second time');
	return;
}

sub fail_over
{
	my ($site, $awaited, @options) = @_;

	$site->wait_for("$site->{name} reports $awaited", sub { grep { reasons($_) =~ $awaited } $site->nodes }, every_ms => 200);
	return like($site->ctl(qw(site-failover --force), @options), qr/^0 .*is now the primary site/s, "site-failover @options in $site->{name}");
}

sub lose_witness
{
	$witness->stop_etcd;
	start_witness();
	return use_witness(map { $_->nodes } $north, $south);
}

# The old site has WAL that the new one lacks, and cannot be rewound.
sub lose_site
{
	power_off($south);
	write_wal($north, 4);
	$north->wait_for('the lag is published', sub { $north->leader->sql('SELECT max(lag) > 2e6 FROM patroni.site') eq 't' });
	power_off($north);
	power_on($south);
	$south->wait_for('south knows that north is down', sub { $south->ctl('list') =~ /"north" has not reported/ }, every_ms => 1000);
	like($south->ctl(qw(site-rebuild --force)), qr/^1 .*not known to accept writes/s, 'the last copy is not rebuilt');
	fail_over($south, qr/bytes behind/, '--accept-data-loss');
	reconfigure(sub { $_[0]{postgresql}{use_pg_rewind} = JSON::PP::false }, $north->nodes);
	power_on($north);
	$_->wait_for_log(qr/"source-diverged"/, 0) for $north->nodes;
	like($north->ctl(qw(site-rebuild --force)), qr/^0 .*Success/s, 'a site without a leader is rebuilt');
	like(join('', map { $_->log_text(0) } $north->nodes), qr/saved diverged WAL/, 'and saves what only it had');
	reconfigure(sub { delete $_[0]{postgresql}{use_pg_rewind} }, $north->nodes);
	return all_follow($south, 'site lost');
}

# North takes over and is lost together with the witness.  South, which does not know that, is told to resume.
sub diverge
{
	power_off($south);
	fail_over($north, qr/has expired/);
	write_mark($north, 'only in north');
	power_off($north);
	lose_witness();
	power_on($south);
	fail_over($south, qr/does not report to it/, '--other-site-is-off');
	write_mark($south, 'only in south');
	power_on($north);
	$south->is_soon(sub { $south->leader->sql(q{SELECT count(*) FROM patroni.health_reason WHERE message ~ 'has writes that this site lacks'}) }, 1,
		'the divergence is reported');
	fail_over($south, qr/primary site/, '--other-site-is-off');
	$north->wait_for('north is a standby site', sub { !$north->key_json('site')->{is_primary} });
	like($north->ctl(qw(site-rebuild --force)), qr/^0 .*Success/s, 'the other site is rebuilt');
	all_follow($south, 'sites diverged');
	like($south->ctl(qw(site-switchover --force)), qr/^0 /, 'site-switchover');
	return all_follow($north, 'failback');
}

# What precedes and follows a point-in-time recovery or a major upgrade.
sub leave_and_return
{
	reconfigure(sub { $_[0]{multisite}{mode} = 'observe' }, map { $_->nodes } $north, $south);
	$north->wait_for('north is not fenced', sub { $north->key_json('site')->{is_unfenced} });
	power_off($south);
	reconfigure(sub { delete $_[0]{multisite} }, $north->nodes);
	like($north->ctl(qw(site-leave --force)), qr/^0 /, 'site-leave');
	write_mark($north, 'alone');
	$south = site('east');
	lose_witness();
	$north->wait_for('north has a site lease', sub { $north->key_json('site') });
	$south->start_etcd;
	power_on($south);
	return all_follow($north, 'second site added again');
}

$north->start;
$north->create_writes_table;
$south->start_etcd;
power_on($south);
all_follow($north, 'start');
move_witness();
rebuild();
if ($is_long)
{
	lose_witness();
	all_follow($north, 'witness lost');
	lose_site();
	diverge();
	leave_and_return();
}

done_testing();
