# A new Citus cluster with two databases: what the bootstrap creates, and how all groups are seen and switched over from the
# coordinator, in SQL, patroni_ctl and the web UI.

use strict;
use warnings;

use Browser;
use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();

my $second_database = q{shop "one" 's};
my $citus = CitusCluster->new('groups', groups => 2, dcs => { LONG_LEASE },
	config => sub { $_[1]{citus}{databases} = [ 'shop', $second_database ] });
my ($coordinator, $its_standby, $first, $second) = $citus->nodes;
my $worker = $citus->group(1);
my $rows = 'SELECT group_id, is_local, leader, port, state, synchronous_standbys, synchronous_mode, is_paused, is_current FROM patroni.citus_group';

$citus->start;
$_->wait_until_synchronous for $citus->groups;
$citus->wait_for_metadata(database => $_) for CitusCluster::DATABASE, 'shop';

# --- the bootstrap ---

for my $node ($citus->nodes)
{
	is($node->sql(q{SELECT current_database(), extname, current_setting('ssl') FROM pg_extension WHERE extname = 'citus'}, database => q{'shop "one" \'s'}),
		"$second_database|citus|on", "$node->{name} has the extension in a further database, and accepts TLS");
}

# --- SQL ---

$citus->is_soon(sub { $coordinator->sql($rows) },
	"0|t|node1|$coordinator->{port}|running|{node2}|quorum|f|t\n1|f|node3|$first->{port}|running|{node4}|quorum|f|t", 'the view shows both groups, in quorum mode');
$citus->is_soon(sub { $second->sql('SET ROLE pg_monitor; SELECT group_id, is_local FROM patroni.citus_group') }, "0|f\n1|t", 'also to pg_monitor on the standby of a worker');

like(($coordinator->try_sql(q{SELECT patroni.citus_switchover(1, 'node2')}))[2], qr/ERROR.*node2 does not exist/s, 'the candidate must be of the group');
like(($coordinator->try_sql('SELECT patroni.citus_switchover(7)'))[2], qr/ERROR.*no leader/s, 'the group must exist');
like(($coordinator->try_sql('SELECT patroni.citus_switchover(NULL)'))[2], qr/ERROR/, 'and must be named');
like(($coordinator->try_sql('SET ROLE pg_monitor; SELECT patroni.citus_switchover(1)'))[2], qr/permission denied/, 'it needs a privilege');

$citus->wait_for('the switchover is accepted', sub {
	my ($status, $out, $err) = $coordinator->try_sql('SELECT patroni.citus_switchover(1)');

	note("$out$err");
	return $status == 0 || ($worker->leader // $first) == $second;
});
is($worker->wait_for_leader(is => $second), $second, 'SQL on the coordinator switches a worker over');
is($citus->group(0)->leader, $coordinator, 'and no other group');
$citus->wait_for_metadata;
$worker->wait_until_published;
$citus->is_soon(sub { $coordinator->sql('SELECT leader, timeline, standbys FROM patroni.citus_group WHERE group_id = 1') }, 'node4|2|{node3}', 'the view follows');

$first->{config}{tags} = { nofailover => JSON::PP::true };
$first->reconfigure;
$citus->wait_for('the tag is published', sub { $worker->key_json('members/node3')->{tags}{nofailover} });
like(($coordinator->try_sql(q{SELECT patroni.citus_switchover(1, 'node3')}))[2], qr/ERROR/, 'a refusal by the group is an error');

# --- patroni_ctl and the web UI ---

$first->stop;
$citus->is_soon(sub { join ', ', ($citus->patroni_ctl('list'))[1] =~ /^ (Group .*)$/mg },
	'Group 0: Health: healthy (2 of 2 members up), Group 1: Health: degraded (1 of 2 members up)', 'list has a verdict for each group');

SKIP:
{
	skip 'chromedriver is not installed', 3 unless PatroniCluster::program('chromedriver');
	my $browser = Browser->new($citus);
	my $cells = sub { $browser->evaluate(q{[...document.querySelectorAll('#citus:not([hidden]) td[data-title=State], #citus a')].map(cell => cell.textContent).join()}) };

	$browser->visit("http://127.0.0.1:$coordinator->{rest_port}/");
	$citus->is_soon($cells, 'running,node1,node2,no standby,node4', 'the web UI shows all groups');
	$browser->picture('groups');
	$second->stop;
	$citus->is_soon($cells, 'running,node1,node2,no primary', 'and one that is down');
	is_deeply([ $browser->errors ], [], 'without an error');
}

$second->stop;
$citus->is_soon(sub { $coordinator->sql('SELECT leader IS NULL, standbys FROM patroni.citus_group WHERE group_id = 1') }, 't|{}', 'a group that is down stays in the view');
$its_standby->kill9_part('supervisor');
$citus->is_soon(sub { $its_standby->sql('SELECT DISTINCT is_current FROM patroni.citus_group') }, 'f', 'without the supervisor the rows are marked as outdated');

done_testing();
