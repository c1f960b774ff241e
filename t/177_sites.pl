# run as root
# One cluster in two sites: copies and failovers stay at home, a switchover goes where it is sent, and with a
# synchronous standby elsewhere a site is cut off without loss.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my %site = (node1 => 'north', node2 => 'south', node3 => 'north', node4 => 'south');
my $can_cut = PatroniCluster::can_cut_networks;
my $cluster = PatroniCluster->new('sites', members => 4, namespaces => $can_cut, dcs => { ttl => 10, retry_timeout => 3 }, config => sub {
	my ($node, $config) = @_;

	$config->{site} = $site{ $node->{name} };
	$config->{tags} = { clonefrom => JSON::PP::true, failover_priority => 5 } if $node->{name} eq 'node2';
	$config->{restapi}{authentication} = { username => 'operator', password => 'rest' };
});

sub switchover { return join '', ($cluster->patroni_ctl('switchover', '--force', @_))[ 1, 2 ]; }

sub synchronous_in
{
	my ($sites, $what) = @_;

	$cluster->is_soon(sub { join ' ', sort map { $site{$_} } split /,/, ($cluster->key_json('sync') // {})->{sync_standby} // '' }, $sites, $what);
}

my ($one, $two, $three, $four) = $cluster->nodes;
$cluster->start_etcd;
$one->start;
$cluster->wait_for_leader;
$two->start;
$cluster->wait_until_streaming;
$cluster->wait_until_published;
$_->start for $three, $four;
$cluster->wait_until_streaming;
$cluster->wait_until_published;
like($three->log_text, qr/copying from "node1"/, 'a copy from the leader at home');
like($four->log_text, qr/copying from "node2"/, 'and one from the standby at home');
like(($cluster->patroni_ctl('list'))[1], qr/Site +\| Member.*south \| node2/s, 'list shows the sites');

# The site decides only among standbys with the same WAL, and a shutdown checkpoint can reach the other site first.
$cluster->wait_until_replayed;
$one->kill9;
is($cluster->wait_for_leader(not => $one)->{name}, 'node3', 'the lead stays in its site, against a higher priority');
$one->start;
$cluster->wait_until_streaming;
$cluster->wait_until_published;
like(switchover('--site', 'suoth'), qr/No candidates found in site suoth/, 'a mistyped site');
like(switchover('--site', 'south', '--candidate', 'node1'), qr/mutually exclusive/, 'a site and a candidate');
like(switchover('--site', 'south'), qr/switched over to "node[24]"/, 'a switchover to a site');
$cluster->wait_until_streaming;

$cluster->create_writes_table;
my $writer = $cluster->writer;
$cluster->set_sync_mode('on-strict', synchronous_cross_site => 'local_only');
synchronous_in('south', 'local_only');
like(switchover('--site', 'north'), qr/no synchronous one/, 'no switchover to a site without a synchronous standby');
$cluster->edit_config({ synchronous_cross_site => 'balanced', synchronous_node_count => 2 });
synchronous_in('north south', 'one here and one elsewhere');
$cluster->edit_config({ synchronous_cross_site => 'remote_only', synchronous_node_count => 1 });
synchronous_in('north', 'remote_only');

$writer->wait_for_more;
my $old = $cluster->leader;
my @cuts = map { ([ $_, $one ], [ $_, $three ], [ $_, 'etcd' ]) } $two, $four;
if ($can_cut) { $cluster->cut(@$_) for @cuts; }
else          { $_->kill9 for $two, $four; }
my $new = $cluster->wait_for_leader(not => $old);
is($site{ $new->{name} }, 'north', 'a site is cut off: the other one takes over');
$new->wait_for_log(qr/no member that synchronous_cross_site allows/);
$cluster->edit_config({ synchronous_cross_site => 'prefer_remote' });
$writer->wait_for_more;
if ($can_cut) { $cluster->join_again(@$_) for @cuts; }
else          { $_->start for $two, $four; }
synchronous_in('south', 'prefer_remote goes back to the other site');
$writer->stop;
is($cluster->lost_writes($writer), 0, 'no write is lost');

done_testing();
