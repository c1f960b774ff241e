# A connection that the standby site has lost without a reset does not keep that site from its slot.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# The witness is another path of north's etcd.
my $witness;

sub site
{
	my ($name) = @_;

	return PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, parameters => { wal_sender_timeout => '30min' }, config => sub {
		my ($node, $config) = @_;

		$witness //= { %{ $config->{etcd3} } };
		$config->{multisite} = { name => $name, scope => 'witness', mode => 'manual', etcd3 => $witness, ttl => 2 * $config->{bootstrap}{dcs}{ttl} };
	});
}

my ($north, $south) = map { site($_) } qw(north south);
my ($primary, $standby) = map { $_->nodes } $north, $south;
my $sender = q{SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
	WHERE slot_name = 'patroni_other_site' AND state = 'streaming'};

$north->start;
$south->start_etcd;
$standby->start;
$primary->sql('CREATE TABLE t (i int)');
$south->wait_for('south could take over', sub { scalar grep { !$_->{is_local} && $_->{can_take_over} } @{ $primary->rest('/multisite')->{json}{sites} // [] } });

my $pid = $north->wait_for('south streams', sub { $primary->sql($sender) });
my $receiver = $standby->sql('SELECT pid FROM pg_stat_wal_receiver');

kill 'STOP', $receiver;
$primary->sql('INSERT INTO t VALUES (1)');
sleep 5;    # longer than DEAD_MS in worker/dead_senders.c
is($primary->sql($sender), $pid, 'a site that confirms nothing for a while keeps its walsender');
kill 'CONT', $receiver;
$standby->wait_for_sql('SELECT count(*) = 1 FROM t');

# A frozen client with the site's name and slot stands for a standby leader that has lost power.
$standby->freeze('postmaster');
$primary->sql("SELECT pg_terminate_backend($pid, 60000)");

my $login = "host=$primary->{host} port=$primary->{port} user=replicator password='$primary->{passwords}{replication}'";
my $lost = $north->run_beside(lost => [ qw(pg_receivewal --no-loop -S patroni_other_site -D), PatroniCluster::make_directory("$north->{base}/wal"),
		'-d', "$login application_name=patroni_other_site" ]);

$pid = $north->wait_for('the slot is taken', sub { $primary->sql($sender) });
kill 'STOP', $lost;
$standby->thaw;
$primary->sql('INSERT INTO t VALUES (2)');
$primary->soon_logs('the walsender is terminated', qr/terminating the walsender of the standby site.*process $pid /s);
$standby->soon_true('... and the site streams again', 'SELECT count(*) = 2 FROM t');
kill 'CONT', $lost;

done_testing();
