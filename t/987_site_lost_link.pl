# A connection that the standby site has lost without a reset does not keep that site from its slot.

use strict;
use warnings;

use LocalSites;
use PatroniCluster;
use Test::More;

my $sites = LocalSites->new('link', members => [ 1, 1 ], config => sub { $_[1]{postgresql}{parameters}{wal_sender_timeout} = '30min' });
my ($north, $south) = $sites->sites;
my ($primary, $standby) = map { $_->nodes } $north, $south;
my $sender = q{SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid
	WHERE slot_name = 'patroni_other_site' AND state = 'streaming'};
my $pid = $sites->wait_for('south streams', sub { $primary->sql($sender) });
my $receiver = $standby->sql('SELECT pid FROM pg_stat_wal_receiver');

kill 'STOP', $receiver;
$primary->sql('INSERT INTO t VALUES (1)');
sleep 5;    # longer than DEAD_MS in worker/dead_senders.c
is($primary->sql($sender), $pid, 'a site that confirms nothing for a while keeps its walsender');
kill 'CONT', $receiver;
$standby->wait_for_sql('SELECT count(*) = 1 FROM t');

# South reports that it does not stream, and then sends no more reports.
$standby->freeze('postmaster');
$primary->sql("SELECT pg_terminate_backend($pid, 60000)");
$sites->wait_for('south reports the loss', sub { !$sites->report('south')->{is_streaming} });
$standby->freeze('all');

# A frozen client with the site's name and slot stands for a standby leader that is slow, or has lost power.
my $login = "host=$primary->{host} port=$primary->{port} user=replicator password='$primary->{passwords}{replication}'";
my $lost = $north->run_beside(lost => [ qw(pg_receivewal --no-loop -S patroni_other_site -D), PatroniCluster::make_directory("$north->{base}/wal"),
		'-d', "$login application_name=patroni_other_site" ]);

$pid = $sites->wait_for('the slot is taken', sub { $primary->sql($sender) });
kill 'STOP', $lost;
$primary->sql('INSERT INTO t VALUES (2)');
sleep 5;
is($primary->sql($sender), $pid, 'a report that is older than the connection does not count');

$standby->thaw;
$primary->soon_logs('after a new report, the walsender is terminated', qr/terminating the walsender of the standby site.*process $pid /s);
$standby->soon_true('... and the site streams again', 'SELECT count(*) = 2 FROM t');
kill 'CONT', $lost;

done_testing();
