# run as root
# The health verdict when little is known: before the nodes have joined, with a stalled supervisor or
# standby, and with an external etcd of which only one server is configured.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

sub verdict_of
{
	my ($node) = @_;

	return (
		$node->try_sql(
			q{SELECT concat_ws(' ', h ->> 'verdict', (SELECT string_agg(r ->> 'code', ' ') FROM jsonb_array_elements(h -> 'reasons') r))
				FROM (SELECT patroni.status() -> 'health') s (h)}))[1];
}

sub check_output { my ($cluster) = @_; return ($cluster->patroni_ctl('check'))[1]; }

sub test_built_in_dcs
{
	my $cluster = PatroniCluster->new('early', store => 'Own', dcs => {LONG_LEASE});
	my ($one, $two) = $cluster->nodes;

	# beside the data directories, and so on their device
	$cluster->{store}{directory} = PatroniCluster::make_directory("$cluster->{base}/dcs");
	for my $node ($cluster->nodes)
	{
		$node->{config}{raft}{data_dir} = $cluster->{store}->data($node);
		$node->write_config;
	}
	$cluster->{store}->start_on($one);
	$cluster->is_soon(sub { join ' ', check_output($cluster) =~ /: waiting for node (\S+)$/mg },
		'127.0.0.2 127.0.0.3', 'check names the nodes that it is waiting for');
	$cluster->check_reports($one, 'waiting_for_node');

	$cluster->start($one, $two);
	$cluster->is_soon(sub { verdict_of($two) }, 'healthy', 'two members and a witness are healthy');
	like(check_output($cluster), qr/^ Warning: the built-in etcd shares a device with pg_wal \(node1, node2\)$/m,
		'check warns about the shared device');
	$cluster->check_reports($one, qw(dcs_shares_device no_member_on_node));

	$two->freeze('supervisor');
	$cluster->is_soon(sub { verdict_of($two) }, 'degraded not_checked', 'the verdict of a stalled supervisor is not shown');
	$two->thaw;
	$cluster->is_soon(sub { verdict_of($two) }, 'healthy', 'until it continues');

	$cluster->set_sync_mode('on-strict');
	$cluster->wait_until_synchronous;
	$one->freeze_senders;
	$one->sql('SET synchronous_commit = local; CREATE TABLE unconfirmed ()');
	$cluster->is_soon(sub { verdict_of($one) }, 'down commits_blocked', 'a connected standby that confirms nothing blocks commits');
	$cluster->is_soon(sub { check_output($cluster) =~ /^ Health: (\w+)/m && $1 }, 'down', 'patroni_ctl sees that, too');
	$one->thaw;

	$one->kill9_part('supervisor');
	$cluster->is_soon(sub { verdict_of($two) }, 'degraded leader_state_unknown', 'a primary without its supervisor is not down');
	$cluster->delete_key('roster');
	$cluster->is_soon(sub { join ' ', sort keys %{ $cluster->key_json('roster') // {} } }, 'node1 node2',
		'a standby keeps the roster if the leader does not');
	$_->kill9 for $one, $two;
	return;
}

sub test_external_etcd
{
	my $cluster = PatroniCluster->new(
		'external',
		members => 2,
		namespaces => 1,
		etcds => 3,
		dcs => { LONG_LEASE, failsafe_mode => JSON::PP::true },
		config => sub { $_[1]{etcd3}{hosts} =~ s/,.*// });
	my ($one, $two) = $cluster->nodes;

	$cluster->start;
	$cluster->is_soon(sub { $two->rest('/overview')->{json}{health}{dcs}{spare_votes} }, 1, 'all three servers are found');
	$cluster->wait_for('both are in the failsafe key', sub { keys %{ $cluster->key_json('failsafe') // {} } == 2 });
	$cluster->stop_etcd('etcd3');
	$cluster->is_soon(sub { $two->rest('/overview'); verdict_of($two) }, 'degraded dcs_server_down dcs_no_spare_vote', 'one is down');
	$cluster->stop_etcd('etcd2');
	$cluster->is_soon(sub { $two->rest('/overview'); verdict_of($two) =~ /^(\w+ dcs_unreachable failsafe_active)/ && $1 },
		'degraded dcs_unreachable failsafe_active', 'in failsafe mode the cluster is not down');
	$cluster->is_soon(sub { ($cluster->patroni_ctl('list'))[2] =~ /^ Health: (\w+)/m && $1 }, 'degraded',
		'list learns that from its own member');
	return;
}

test_built_in_dcs();
SKIP:
{
	skip 'network namespaces cannot be made', 4 unless PatroniCluster::can_cut_networks();
	test_external_etcd();
}

done_testing();
