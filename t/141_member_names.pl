# Members are synchronous whatever their names are, also those that the server
# changes in application_name: long ones, and others than ASCII.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my %names = (
	node1 => "m\xc3\xbcnchen 1",
	node2 => 'postgresql-ha-postgresql-0.postgresql-ha-postgresql-headless.default.svc.cluster.local',
);
my $cluster = PatroniCluster->new('names', members => 2, dcs => { ttl => 8, synchronous_mode => JSON::PP::true },
	config => sub {
		my ($node, $config) = @_;

		$node->{name} = $config->{name} = $names{ $node->{name} };
	});
my ($one, $two) = $cluster->nodes;

sub is_synchronous
{
	my ($leader, $standby, $what) = @_;

	$cluster->soon($what, sub {
		my $key = $cluster->key_json('sync') // {};
		my @named = map { $_ // '' } @$key{qw(leader sync_standby)};

		utf8::encode($_) for @named;
		return "@named" eq "$leader->{name} $standby->{name}"
		  && ($leader->try_sql('SELECT sync_state FROM pg_stat_replication', timeout => 3))[1] eq 'sync';
	});
}

$cluster->start_etcd;
$one->start;
$cluster->wait_for_leader;
$two->start;
is_synchronous($one, $two, 'a name of more than 63 bytes');
$one->sql('CREATE TABLE t AS SELECT 1 AS a');

# the synchronous standby may lead, which the key says with its real name
$one->kill9;
$cluster->wait_for_leader(is => $two);    # it leads when the leader is lost
is($two->sql('SELECT a FROM t'), 1, 'what was acknowledged is there');
$one->start;
is_synchronous($two, $one, 'a name with a letter that ASCII lacks');

done_testing();
