# A missing privilege of the rewind role and a missing worker slot are named before a failover needs them.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('prerequisites', members => 1, dcs => { LONG_LEASE },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
my ($node) = $cluster->nodes;

sub check
{
	return ($cluster->patroni_ctl('check'))[1];
}

$cluster->start;
unlike(check(), qr/rewind role|has no slot:|query.* failed/, 'nothing is missing in a new cluster');
unlike($node->log_text(0), qr/has no slot/, 'and the server reports no missing slot');

$node->sql('REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text), pg_stat_file(text, boolean) FROM rewinder');
my $report = check();
like($report, qr/^node1: pg_rewind would fail: .* may not execute pg_stat_file\(text, boolean\), pg_read_binary_file\(text\)$/m,
	'check names the functions');
my ($grant) = $report =~ /^    in database postgres: (GRANT .*)/m;
$node->sql($grant // 'SELECT');
unlike(check(), qr/rewind role/, 'its remedy works');

# The logical replication launcher and pg_prewarm's worker take both slots.
$cluster->patroni_ctl('edit-config', '--force', '-p', 'max_worker_processes=2', '-p', 'shared_preload_libraries=pg_prewarm');
$cluster->wait_for('the change is written', sub { PatroniCluster::slurp("$node->{data_directory}/postgresql.conf") =~ /pg_prewarm/ });
my $offset = $node->log_size;
my ($status, @said) = $cluster->patroni_ctl('restart', $cluster->{scope}, 'node1', '--force');
die "the restart failed: @said" if $status != 0 || $said[0] !~ /Success/;
$node->soon_logs('the server names the parameter',
	qr/WARNING:  background worker "autoprewarm \w+" has no slot: "max_worker_processes" is only 2/, $offset);
$cluster->soon('the patroni worker has a slot', sub { $node->worker_pid });
$cluster->wait_for_leader;
# check skips a server until its member key says that it is running
$cluster->is_soon(sub { scalar(check() =~ /^node1: background worker "autoprewarm \w+" has no slot: max_worker_processes/m) },
	1, 'check names it too', every_ms => 300);
$cluster->check_reports($node, 'too_few_workers');

done_testing();
