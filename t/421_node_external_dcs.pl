# patroni_ctl node with an external DCS and a file for each member: the new node gets its own name and addresses, lines of
# pg_hba that list the members follow, the last synchronous standby is protected, and a removed member stays out.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new(
	'external',
	commands => { timeout => 400 },
	members => 2,
	dcs => { ttl => 60, retry_timeout => 20, synchronous_mode => 'on', synchronous_mode_strict => 'on' });
my ($one, $two) = $cluster->nodes;

$cluster->start;
$cluster->wait_until_synchronous;

sub is_checked { my ($what) = @_; return $cluster->is_soon(sub { $one->ctl('list') =~ /^0 .*Health: healthy \(2 of 2/s }, 1, $what, every_ms => 500); }

is_checked('two members');
$two->wait_for_sql(q{SELECT count(*) = 1 FROM pg_extension WHERE extname = 'patroni_bgw'});
like($one->ctl(qw(node remove --force node1)), qr/^1 .*it is the leader.*switchover/s, 'the leader is not removed');
like($one->ctl(qw(node remove --force node2)), qr/^1 .*last synchronous standby.*synchronous_mode_strict=false/s, 'nor the last synchronous standby');
like($one->ctl(qw(node remove --force 127.0.0.1)), qr/^1 .*several nodes/s, 'an ambiguous host is refused');
like($one->ctl(qw(node add 127.0.0.3 --witness)), qr/^1 .*external DCS/s, 'and so is a witness');
like($one->ctl(qw(node remove)), qr/^2 .*Missing argument 'NODE'/s, 'a missing argument is a usage error');
ok(!$cluster->key('node_list'), 'refusals change nothing');

# --- a third node; the test gives it a directory and ports of its own ---

my $three = $cluster->add_node('node3');

unlink $three->{yaml};
$three->{host} = '127.0.0.3';
like($two->sql(q{SELECT patroni.node_add('127.0.0.3', 'node3')}, timeout => 400), qr/^Added node "node3".*node join/s, 'SQL on a standby adds a node');
is($one->sql(q{SELECT node, host, vote FROM patroni.node_list() WHERE member = 'none'}, timeout => 400), 'node3|127.0.0.3|no', 'and lists it');
like(($one->try_sql(q{SELECT patroni.node_replace('node1', '127.0.0.4')}, timeout => 400))[2], qr/ERROR: .*it is the leader.*HINT: .*switchover/s, 'a refusal is an error');
$one->wait_for_sql(q{SELECT count(*) > 0 FROM pg_hba_file_rules WHERE address = '127.0.0.3' AND database = '{replication}'});

my (undef, $export) = PatroniCluster::run_command([ 'patroni_ctl', '-c', $one->{yaml}, qw(node export node3) ]);

$export =~ s/\Q$one->{directory}\E/$three->{directory}/g;
$export =~ s/127\.0\.0\.1:\K$one->{$_}\b/$three->{$_}/g for qw(port rest_port);
like(join(' ', PatroniCluster::run_command([qw(patroni_ctl node join)], input => $export)), qr/^0 .*patroni_supervisor /s, 'it joins');
like(join(' ', PatroniCluster::run_command([qw(patroni_ctl node join)], input => $export =~ s/rewinder/other/r)),
	qr/^1 .*exists, and differs/s, 'its file is never replaced');
$three->start;
$one->wait_for_sql(q{SELECT state = 'streaming' FROM pg_stat_replication WHERE application_name = 'node3'});
$cluster->wait_for('all members are up', sub { $one->ctl('list') =~ /Health: healthy \(3 of 3/ }, every_ms => 500);
like($cluster->key('members/node3'), qr/127\.0\.0\.3:$three->{port}/, 'with its own name and address');

# --- the synchronous standby is removed ---

like($one->sql(q{SELECT patroni.node_remove('node2')}, timeout => 400), qr/Removed node "node2"/, 'now the other standby can be removed');
is($two->wait_for_exit, 0, 'its supervisor has shut down');
$one->wait_for_sql(q{SELECT string_agg(application_name, ' ') = 'node3' FROM pg_stat_replication WHERE sync_state = 'sync'});
$one->wait_for_sql(q{SELECT string_agg(slot_name, ' ') = 'node3' FROM pg_replication_slots});
is_checked('the removed member is no longer expected');

# as a node that was down during its removal
unlink "$two->{directory}/patroni.nodes" or die "there is no copy of the list: $!";
$two->start;
$two->wait_for_exit;
like($two->log_text, qr/(?:member "node2" was removed.*){2}/s, 'it does not return');

my $list = $cluster->key('node_list');

$cluster->delete_key('node_list');
$cluster->is_soon(sub { $cluster->key('node_list') }, $list, 'the leader restores a lost list');

done_testing();
