# A standalone server behaves like plain PostgreSQL, a supervisor that cannot attach leaves it alone, and one that has
# attached fences it also after a restart by hand.

use strict;
use warnings;

use IPC::Run;
use PatroniCluster;
use PlainServer qw(pg_program pg_ctl init_plain start_time);
use Test::More;

my $cluster = PatroniCluster->new('faults', members => 2, dcs => { ttl => 60, retry_timeout => 20 },
	config => sub { my (undef, $config) = @_; delete $config->{postgresql}{pg_hba}; });
my ($one, $two) = $cluster->nodes;
my $conf = "$one->{data_directory}/postgresql.conf";

sub state_of { my ($node) = @_; return $node->sql(q{SELECT patroni.status() ->> 'state'}); }
sub detach { my ($node) = @_; return join ' ', PatroniCluster::run_command([ 'patroni_ctl', '-c', $node->{yaml}, qw(detach --force) ], timeout => 240); }

sub set_standby_names
{
	my ($names) = @_;

	$one->sql("ALTER SYSTEM SET synchronous_standby_names = '$names'; SELECT pg_reload_conf()");
	return $one->wait_for_sql("SELECT current_setting('synchronous_standby_names') = '$names'");
}

init_plain($one);
$one->sql('CREATE ROLE writer LOGIN; CREATE TABLE writes (id bigint PRIMARY KEY, sent_us bigint); GRANT ALL ON writes TO writer');

my $started = start_time($one);
my $own_conf = PatroniCluster::slurp($conf);

# --- standalone ---

# it also lists a worker that has not started yet
$cluster->is_soon(sub { $one->sql(q{SELECT string_agg(split_part(message, ',', 1), '; ') FROM patroni.check() WHERE status = 'problem' AND hint <> ''}) },
	'other nodes cannot connect: check "listen_addresses"; no supervisor is attached; there is no standby', 'check() lists what is missing');

# A member ends such a session with SQLSTATE 08007.
set_standby_names('nobody');
$cluster->wait_for('a commit waits, and is canceled', sub {
	my $said = '';
	my $session = IPC::Run::start([ qw(psql -XAtq -U postgres -h), $cluster->{sockets}, '-p', $one->{port}, '-c', 'SELECT txid_current(), pg_logical_emit_message(true, $$a$$, $$b$$)' ],
		'<', \undef, '>&', \$said);

	$cluster->wait_for('the session ends', sub {
		$one->sql(q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'});
		$session->pump_nb if $session->pumpable;
		return !$session->pumpable;
	});
	my $has_succeeded = $session->finish;

	# the checkpointer may not have read the setting yet
	return 0 if $has_succeeded && $said !~ /canceling wait/;
	ok($has_succeeded, 'a canceled wait for a standby is only a warning, as in plain PostgreSQL') or diag($said);
	return 1;
});
set_standby_names('');
$one->sql('ALTER SYSTEM RESET synchronous_standby_names');

# --- a supervisor that cannot attach ---

my $writer = $cluster->writer(nodes => [$one], interval_ms => 20, patience_ms => 240_000, connect_ms => 120_000);

$one->start;
$one->wait_for_log(qr/not attaching to the running server yet: the DCS is unreachable/, 0);
$cluster->is_soon(sub { $one->sql(q{SELECT patroni.status() ->> 'hint' LIKE '%supervisor is waiting%'}) }, 't', 'without the DCS the supervisor waits');
is($one->stop, 0, 'it can be stopped');

my $offset = $one->log_size;

$one->start;
$one->wait_for_log(qr/not attaching/, $offset);
$one->kill9_part('supervisor');

$cluster->start_etcd;
$cluster->put_key('initialize', '1234567890123456789');
$one->start;
is($one->wait_for_exit, 6, 'it refuses a cluster with another system identifier');
$cluster->delete_key('initialize');
is(PatroniCluster::slurp($conf), $own_conf, 'all of which leaves the configuration alone');
is(state_of($one), 'standalone', 'and the server standalone');

# --- an attach that fails halfway ---

mkdir "$one->{data_directory}/postgresql.conf.backup" or die $!;
$offset = $one->log_size;
$one->start;
$one->wait_for_log(qr/WARNING: +not attaching.*postgresql.conf.backup/, $offset);
$one->kill9_part('supervisor');
is(state_of($one), 'standalone', 'a server whose files could not be written is not attached');
rmdir "$one->{data_directory}/postgresql.conf.backup" or die $!;
$one->start;
$cluster->is_soon(sub { scalar $cluster->key('leader') }, 'node1', 'the next supervisor completes the attach');
$cluster->wait_for('the cluster is initialized', sub { $cluster->key('config') && $cluster->key('initialize') });

# --- there and back again ---

# The supervisor can take the HA loop back until it dies, and then no process would confirm the pause.
$cluster->wait_for('the worker runs the HA loop without a supervisor', sub {
	$one->wait_for_sql(q{SELECT baton = 'worker' FROM patroni.lease});
	$one->kill9_part('supervisor');
	$cluster->wait_for('the worker notices it', sub { ($one->try_sql('TABLE patroni.setting'))[2] =~ /supervisor of this member is not responding/ });
	return 1 if $one->sql('SELECT baton FROM patroni.lease') eq 'worker';
	$one->start;
	return 0;
});
like(detach($one), qr/^0 .*plain primary/s, 'a member without its supervisor is detached');
ok(!$cluster->key('leader'), 'and releases the leader lock');
is(index(PatroniCluster::slurp($conf), $own_conf), 0, "postgresql.conf is the operator's file again");
ok(!-e "$one->{data_directory}/postgresql.base.conf", 'without a base file');
$one->start;
$cluster->is_soon(sub { $cluster->key('leader') }, 'node1', 'it can be attached again');
$one->wait_for_sql(q{SELECT patroni.config() ->> 'pause' = 'true' AND baton = 'worker' FROM patroni.lease});
$one->sql(q{SELECT patroni.resume(timeout => '3 min')}, timeout => 240);
$one->wait_for_sql('SELECT deadline IS NOT NULL FROM patroni.lease');
$writer->wait_for_more;
$writer->stop;
is(scalar $writer->errors, 0, 'the client saw no error in all this');
is(start_time($one), $started, 'and the server never restarted');

# --- a second primary ---

pg_program($two, qw(pg_basebackup --no-sync -c fast -U postgres -h), $cluster->{sockets}, '-p', $one->{port}, '-D', $two->{data_directory});
PatroniCluster::spew("$two->{data_directory}/postgresql.conf", "${own_conf}port = $two->{port}\n");
pg_ctl($two, 'start');
$two->start;
is($two->wait_for_exit, 3, 'a primary is not attached beside the leader');
like($two->log_text, qr/another member is the leader/, 'with the reason');
pg_ctl($two, 'stop');

# --- a restart by hand ---

$one->kill9_part('supervisor');
pg_ctl($one, 'stop');
unlink glob '/dev/shm' . $one->page_name . '*';
isnt(pg_ctl($one, 'start'), 0, 'after a reboot the attached server does not start without its supervisor');
like(PatroniCluster::slurp("$one->{log}.plain"), qr/could not open lease page/, 'because it could not be fenced');

done_testing();
