# Where the superuser may connect by the Unix socket only, a standby that cannot
# stream still finds out why.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('socket', members => 2, dcs => { ttl => 20 }, config => sub {
	my ($node, $config) = @_;

	unshift @{ $config->{postgresql}{pg_hba} }, 'host all postgres all reject';
	$config->{postgresql}{parameters}{wal_retrieve_retry_interval} = '100ms';
});
$cluster->start;
my $leader = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;

sub set_rules
{
	my (@rules) = @_;

	$leader->{config}{postgresql}{pg_hba} = [@rules];
	$leader->reconfigure;
}

# The leader takes no standbys any more, and is slow to say so: the walreceiver
# of the standby is connecting nearly all the time.
my @rules = @{ $leader->{config}{postgresql}{pg_hba} };
$leader->{config}{postgresql}{parameters}{pre_auth_delay} = 1;
set_rules('host replication all all reject', @rules);
# the server has read them when it turns somebody away
$cluster->wait_for('the leader takes no standbys', sub {
	my (undef, undef, $err) = PatroniCluster::run_command([ 'psql', '-XAtqc', 'IDENTIFY_SYSTEM',
			"host=$leader->{host} port=$leader->{port} user=replicator dbname=postgres replication=true connect_timeout=20" ]);
	return $err =~ /pg_hba\.conf rejects replication connection/;
});
my $offset = $standby->log_size;
$leader->sql('SELECT pg_terminate_backend(pid) FROM pg_stat_replication');
$standby->wait_for_log(qr/timeline check (completed in|failed)/, $offset);
unlike($standby->log_text($offset), qr/terminated by signal/, 'no process of a task ends with a signal');
like($standby->log_text($offset), qr/timeline check failed.*could not connect to leader "\Q$leader->{name}\E".*pg_hba\.conf/,
	'the log says why it does not stream');
delete $leader->{config}{postgresql}{parameters}{pre_auth_delay};
set_rules(@rules);
$cluster->wait_until_streaming;    # with the old rules it streams again

done_testing();
