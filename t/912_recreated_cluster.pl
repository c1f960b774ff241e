# A synchronous cluster that is removed on purpose starts again from the data of one member.  A cluster that an empty node
# creates after a loss of the DCS harms no member with data, and its verdict gives the way back.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'Patroni is not installed' unless PatroniCluster::program('patronictl');

# With prevent_initdb, no node of this test would create a second cluster.
my $cluster = PatroniCluster->new('recreated', members => 2,
	dcs => { ttl => 20, retry_timeout => 8, synchronous_mode => JSON::PP::true, prevent_initdb => JSON::PP::false },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
my ($one, $two) = $cluster->nodes;

sub file_of { my ($node, $name) = @_; my $path = "$node->{data_directory}/$name"; return -e $path ? PatroniCluster::slurp($path) : ''; }

sub stop_all
{
	my $leader = $cluster->settle;

	for my $node ($one, $two)
	{
		$cluster->wait_for('the record', sub { file_of($node, 'patroni.members.json') =~ /"node\d","node\d"\],"leader":""/ });
	}
	$_->stop for grep { $_ != $leader } $one, $two;
	$cluster->wait_for('the record of the last member', sub { file_of($leader, 'patroni.members.json') =~ /"leader":"$leader->{name}"/ });
	$leader->stop;
	return;
}

sub remove_with
{
	my ($program) = @_;
	my $input = "$cluster->{scope}\nYes I am aware\n" . ($cluster->key('leader') // '') . "\n";

	return is(($cluster->$program({ input => $input }, 'remove', $cluster->{scope}))[0], 0, "$program remove");
}

sub waits_for
{
	my ($node, $other, $name) = @_;
	my $offset = $node->log_size;

	$node->start;
	return $node->soon_logs($name, qr/the DCS has lost its data, and member "$other->{name}" is down/, $offset);
}

$cluster->start;
$one->sql('CREATE TABLE t AS SELECT 42');
$one->ctl(qw(edit-config --force --pg work_mem=7MB));

stop_all();
remove_with('patronictl');
waits_for($two, $one, 'after a mere deletion of the keys, a standby waits for the last primary');
$two->stop;
$one->start;
is($cluster->wait_for_leader->sql('TABLE t'), 42, '... which needs no other member');
$two->start;

$cluster->settle;
$cluster->wait_for('the record', sub { file_of($one, 'patroni.members.json') =~ /"leader":""/ });
$one->stop;
$cluster->wait_for_leader(is => $two)->sql('CREATE TABLE later AS SELECT 43');
$two->stop;
remove_with('patronictl');
waits_for($one, $two, 'a primary that was replaced waits too');
$two->start;
is($cluster->wait_for_leader->sql('TABLE later'), 43, '... so that the commits of its successor are kept');

# All supervisors stop at once, so the primary has not recorded that it has no successor.
my $primary = $cluster->settle;
my ($standby) = grep { $_ != $primary } $one, $two;
my $data = $primary->{data_directory};

for my $node ($one, $two)
{
	$cluster->wait_for('the record', sub { file_of($node, 'patroni.members.json') =~ /"leader":"".*"primary":"$primary->{name}"/ });
}
$_->kill9 for $primary, $standby;
remove_with('patronictl');
rename $data, "$data.away" or die "could not move the data directory: $!\n";
waits_for($standby, $primary, 'a standby waits for the last primary');
$primary->start;
$cluster->soon('... also if that is empty', qr/$primary->{name}"+ has no data/, sub { $standby->ctl(qw(explain -f tsv)) });
$_->stop for $primary, $standby;
PatroniCluster::remove_tree($_->{data_directory}) for $primary, $standby;
rename "$data.away", $data or die "could not move the data directory: $!\n";
waits_for($primary, $standby, 'the last primary waits for a standby that is down');
$standby->start;
is($cluster->wait_for_leader->sql('TABLE later'), 43, '... but not for one that was emptied');

stop_all();
remove_with('patroni_ctl');
PatroniCluster::remove_tree($one->{data_directory});
$two->start;
is($cluster->wait_for_leader->sql('TABLE t'), 42, '... lets any member begin');
$cluster->soon('... once', sub { !defined $cluster->key('removed') });
$one->start;

stop_all();
$cluster->stop_etcd;
PatroniCluster::remove_tree("$cluster->{store_directory}/data");
$cluster->start_etcd;
my ($revision) = file_of($two, 'patroni.members.json') =~ /"revision":(\d+)/;

waits_for($two, $one, 'after a loss of the DCS, even the last primary waits');
$two->stop;
$cluster->put_key('other', $_) for 1 .. $revision;
waits_for($two, $one, '... also when the new DCS has passed the revision of the old one');
$two->stop;

$cluster->wait_for('its key is gone', sub { !defined $cluster->key('members/node2') });
PatroniCluster::remove_tree($one->{data_directory});
$one->start;
is($cluster->wait_for_leader->sql(q{SELECT to_regclass('t')}), '', 'an empty node that is alone creates a cluster');
$cluster->wait_for('it is initialized', sub { $cluster->key('initialize') && $cluster->key('config') });
$two->start;
is($two->wait_for_exit, 6, 'the member with the data exits');
$cluster->delete_key('members/node2');
like($one->ctl('list') =~ s/\s+/ /gr, qr/degraded.*"node2" is down: it has the data of an earlier cluster.*patroni_ctl remove/, 'the verdict names it, and the way back');

# The command must not depend on the roster, which knows only the members that have started meanwhile.
$cluster->wait_for('it is synchronous', sub { $cluster->key('sync') });
$one->stop;
$cluster->delete_key('roster');
PatroniCluster::remove_tree($one->{data_directory});
remove_with('patroni_ctl');
waits_for($two, $one, 'that removal does not concern the earlier cluster');
$cluster->wait_for('it runs', sub { $cluster->key_json('members/node2')->{state} eq 'running' });
like($two->ctl(qw(failover --candidate node2 --force --accept-data-loss)), qr/Successfully failed over/, 'the operator gives up the lost disk');
is($cluster->wait_for_leader->sql(q{SELECT *, current_setting('work_mem') FROM t}), '42|7MB', 'the data and the configuration are back');

$two->stop;
remove_with('patronictl');
PatroniCluster::remove_tree($two->{data_directory});
$two->start;
is($cluster->wait_for_leader->sql(q{SELECT to_regclass('t')}), '', '... and deleting the data gives a new cluster');

done_testing();
