# Of two fresh hosts with one name that are started at the same moment one makes the cluster; the other says so and stays out.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('race', members => 2, dcs => { ttl => 15 });
my @nodes = $cluster->nodes;
$nodes[1]{config}{name} = $nodes[0]{name};
$nodes[1]->write_config;
$cluster->start_etcd;
$_->start for @nodes;

my $said = qr/there is already a member "node1"|another node uses the member name "node1"/;
$cluster->wait_for('somebody leads', sub { ($cluster->key('leader') // '') eq 'node1' });
$cluster->wait_for('one of them says what is wrong', sub { grep { $_->log_text =~ $said } @nodes });
my @out = grep { $_->log_text =~ $said } @nodes;
is(scalar(@out), 1, 'one of them stays out');
my ($in) = grep { $_ != $out[0] } @nodes;
$cluster->wait_for('the other one takes writes', sub { $in->rest('/primary')->{status} == 200 });
$cluster->wait_for('it has published itself', sub { $cluster->key_json('members/node1') });
is($cluster->key_json('members/node1')->{api_url}, "$cluster->{scheme}://$in->{host}:$in->{rest_port}/patroni", 'and has the member key');
my $leader = $cluster->etcd_call('kv/range', { key => MIME::Base64::encode_base64("/service/$cluster->{scope}/leader", '') });
my $member = $cluster->etcd_call('kv/range', { key => MIME::Base64::encode_base64("/service/$cluster->{scope}/members/node1", '') });
is($leader->{kvs}[0]{lease}, $member->{kvs}[0]{lease}, 'under the session of the leader key');
ok(!-e "$out[0]{data_directory}/PG_VERSION", 'the one that stays out made no server');

# Called by another name it joins.
my ($loser) = @out;
kill 'TERM', $loser->{supervisor_pid} if $loser->supervisor_is_alive;
$loser->wait_for_exit if $loser->{supervisor_pid};
$loser->{config}{name} = 'node2';
$loser->write_config;
$loser->start;
$cluster->wait_for('it is a member', sub { $loser->rest('/replica')->{status} == 200 });
is($in->rest('/primary')->{status}, 200, 'the leader leads');

done_testing();
