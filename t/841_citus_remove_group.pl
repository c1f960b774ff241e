# "patroni_ctl node remove" takes a drained worker group out of a Citus cluster with an external DCS, also one that is down.
# "check" compares the backups of the groups.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();

my $citus = CitusCluster->new('remove', commands => { timeout => 300 }, groups => 3, members => 1, dcs => { LONG_LEASE }, config => sub { $_[1]{citus}{databases} = ['shop'] });
my ($coordinator, $first, $last) = $citus->nodes;
my @databases = (CitusCluster::DATABASE, 'shop');

sub shop { my ($sql) = @_; return $coordinator->sql($sql, database => 'shop'); }

sub groups
{
	return join ' ', map { $coordinator->sql(q{SELECT string_agg(groupid || CASE WHEN isactive THEN '' ELSE '-' END, '' ORDER BY groupid) FROM pg_dist_node}, database => $_) } @databases;
}

$citus->start;
$citus->wait_for_metadata(database => $_) for @databases;
shop($_) for 'CREATE TABLE account (id int PRIMARY KEY)', q{SELECT create_distributed_table('account', 'id', shard_count => 2)},
  'INSERT INTO account SELECT generate_series(1, 20)', 'CREATE TABLE country (id int PRIMARY KEY)', q{SELECT create_reference_table('country')};

# --- a group that runs ---

my ($drain) = $first->ctl(qw(node remove --force node2)) =~ /^1 .*group 1 still has 1 shards in database "shop".*run: (SELECT [^\n]*)/s;

ok($drain, 'a group with a shard in its second database is refused') or die $first->ctl(qw(node remove --force node2));
is(groups(), '012 012', 'which changes nothing');
shop($drain);
$last->sql(q{BEGIN; PREPARE TRANSACTION 'citus_1_1_1_1_'});
like($first->ctl(qw(node remove --force node2)), qr/^1 .*transactions of Citus group 1 are not finished/s, 'so is one that must still decide a transaction');
$last->sql(q{ROLLBACK PREPARED 'citus_1_1_1_1_'});
like($first->ctl(qw(node remove --force node2)), qr/^0 .*Removed Citus group 1/s, 'a drained group is removed');
is(groups(), '02 02', 'from each database');
is($last->sql('SELECT count(*) FROM pg_dist_node WHERE groupid = 1', database => 'shop'), 0, 'also on the other worker');
is($citus->group(1)->key($_), undef, "its key $_ is gone") for qw(config initialize roster);
like($coordinator->ctl('list'), qr/^0 (?!.*(?:node2|down|[Gg]roup:? 1))/s, 'list does not miss it');
is(shop('INSERT INTO country VALUES (1); ALTER TABLE account ADD note text; SELECT count(*) FROM account'), 20, 'the cluster works without it');

# --- backups ---

my $config = $citus->group(2)->key('config');

unlike($coordinator->ctl('check'), qr/has no backups/, 'no group has backups');
$citus->group(2)->put_key('config', $config =~ s/^\{/{"backup":{"repository":"$citus->{base}\/repository"},/r);
like($coordinator->ctl('check'), qr/^1 .*Citus group 0 has no backups, so those of group 2/s, 'only one has');
$citus->check_reports($coordinator, 'group_differs');
$citus->group(2)->put_key('config', $config);
$config = $citus->group(0)->key('config');
$citus->provokes($coordinator, sub { $citus->group(0)->put_key('config', $config =~ s/^\{/{"backup":{"repository":"$citus->{base}\/repository"},/r) },
	'no_restore_points');
$citus->group(0)->put_key('config', $config);

# --- a group that is down ---

shop('DROP TABLE account');
$last->stop;
like($last->ctl(qw(node remove --force node3)), qr/^0 .*Removed Citus group 2/s, 'a group without a leader is removed too');
is(groups(), '0 0', 'and neither has come back');
is(shop('INSERT INTO country VALUES (2); SELECT count(*) FROM country'), 2, 'the reference table is kept');

done_testing();
