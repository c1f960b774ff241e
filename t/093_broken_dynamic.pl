# A dynamic configuration with a mistake, written to the store by whatever tool, keeps no server down: the value that
# was in force stays in force, also for servers and supervisors that are started after it.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('broken', members => 2, dcs => { ttl => 20 }, parameters => { work_mem => '5MB' },
	config => sub { $_[1]{postgresql}{parameters}{log_min_messages} = 'debug1' });
my ($one, $two) = $cluster->nodes;

$cluster->start;
$cluster->create_writes_table;
my $good = $cluster->key_json('config');
my %offset = map { $_->{name} => $_->log_size } $one, $two;

$cluster->edit_config({ ttl => 'abc' });
$_->soon_logs('members say why they do not use it',
	qr/ignoring invalid setting "ttl" in the dynamic configuration\n.*ttl: "abc" is not an integer; the previous value/, $offset{ $_->{name} })
  for $one, $two;

# The worker of a server that is started again has only what its supervisor gives it.
sub restarted
{
	my ($what, $node, $do) = @_;
	my $offset = $node->log_size;

	$do->();
	$node->wait_for_log(qr/the worker runs the HA loop/, $offset);
	$cluster->wait_until_streaming;
	is($node->sql('SHOW work_mem'), '5MB', "$what: the old one is in force");
	unlike($node->log_text($offset), qr/could not take over the HA loop/, "$what: its worker can use what it gets");
}

restarted('a restarted server', $two, sub { $one->sql("SELECT patroni.restart('node2', wait => false)") });
my $offset = $two->log_size;
$two->reload;
$two->wait_for_log(qr/configuration item changed|reloaded the configuration/, $offset);
restarted('a restarted server, after a reload', $two, sub { $one->sql("SELECT patroni.restart('node2', wait => false)") });
restarted('a restarted supervisor', $two, sub { $two->stop; $two->start });

# As a release before this one has left it.
restarted('a useless copy', $two, sub {
	$two->stop;
	PatroniCluster::spew("$two->{data_directory}/patroni.dynamic.json", '{"ttl": "abc"}');
	$two->start;
});
like($two->log_text, qr/WARNING:  the dynamic configuration in ".*patroni\.dynamic\.json" is partly invalid/, 'it is said');

$cluster->wait_until_failover_ready;
$cluster->switch_to($two);
$cluster->wait_until_streaming;    # a switchover works

# Mended.
$good->{ttl} = 25;
$cluster->put_key('config', JSON::PP::encode_json($good));
$_->wait_for_sql("SELECT patroni.config() ->> 'ttl' = '25'") for $one, $two;
$cluster->soon('one that can be used is in force at once', sub {
	PatroniCluster::slurp("$two->{data_directory}/patroni.dynamic.json") =~ /"ttl": ?25/ });

# Of a key that is lost, or is no configuration at all, the leader writes what is in force.
for my $text (undef, '{"ttl": 7', '[]')
{
	defined $text ? $cluster->put_key('config', $text) : $cluster->delete_key('config');
	$cluster->wait_for('the dynamic configuration is there again', sub { eval { $cluster->key_json('config')->{ttl} } });
	is($cluster->key_json('config')->{ttl}, 25, 'the one in force: ' . ($text // 'missing'));
}

done_testing();
