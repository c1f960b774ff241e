# In strict synchronous mode a promoted standby keeps the former primary as its
# synchronous standby, so that one can lead again when the new primary is lost
# before it has acknowledged anything.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('strict', members => 2,
	dcs => { ttl => 5, synchronous_mode => JSON::PP::true, synchronous_mode_strict => JSON::PP::true });
$cluster->start;
$cluster->wait_until_synchronous;

my $first = $cluster->wait_for_leader;

$first->sql('CREATE TABLE kept AS SELECT 1 AS id');
$first->stop;

my $second = $cluster->wait_for_leader(not => $first);

is($cluster->key_json('sync')->{sync_standby}, $first->{name}, 'the sync key names the former primary');
is($second->sql('SHOW synchronous_standby_names'), $first->{name}, 'so does synchronous_standby_names');

$second->kill9;
$first->start;
is($cluster->wait_for_leader(not => $second)->sql('SELECT id FROM kept'), 1, 'the former primary leads again');

done_testing();
