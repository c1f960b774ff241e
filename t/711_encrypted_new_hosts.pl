# run as root
# Encrypted backups in S3 are restored on new hosts with the configuration files as they were after "backup enable",
# although all passwords were rotated and a node was removed since.  No object in the bucket has the text of a row.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use S3Server;
use SetupCluster qw(setup_cluster join_node);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'SeaweedFS is not installed' unless PatroniCluster::program('weed');

# Compression alone would hide the text.
my $cluster = setup_cluster('encrypted', members => 4, spare => 1, edit => sub {
	SetupCluster::adapt_to_tests();
	s/^  dcs:.*\n\K/    backup: {interval: 0, owner_timeout: 40, options: {compress-type: none}}\n/m;
	s/- data-checksums/- data-checksums\n    - wal-segsize: 1/;
});
my @original = $cluster->nodes;
my $added = pop @original;
my $s3 = S3Server->start($cluster, id => 'the/Secret=');

sub primary_of { my @nodes = @_; return (grep { $_->sql('SELECT pg_is_in_recovery()') eq 'f' } @nodes)[0]; }

my ($first, $second) = @original;
$_->start for @original;
$first->wait_until_healthy(3, every_ms => 2000);
primary_of(@original)->sql(q{CREATE TABLE t AS SELECT 'confidential 1' AS v});
{
	local @ENV{qw(AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY)} = ('id', 'the/Secret=');
	like($first->ctl(qw(backup enable --force --repository), 's3://backups/demo?region=us-east-1&' . $s3->parameters),
		qr/^0 .*CANNOT BE RESTORED without their passphrase.*\Q$first->{directory}\E.*Success/s, 'a new repository in S3 is encrypted');
}
my %files = map { s{.*/}{}r => PatroniCluster::slurp($_) } glob "$first->{directory}/main{.yml,.backup,.ca.*,-node.pem}";
my $passphrase = $first->ctl(qw(backup key));

$first->wait_until_healthy(3, every_ms => 2000);
my $primary = primary_of(@original);
my ($removed) = grep { $_ != $primary } @original;
$primary->succeeds(qw(rotate-password --force all));
$primary->succeeds(qw(node add), $added->{host});
like(join_node($primary, $added->{host}, $added), qr/^0 /, 'the node joins');
$added->start;
$primary->wait_until_healthy(4, every_ms => 2000);
like($added->log_text, qr/cloning backup \S+ from the repository.*restored log file/s, '... and is cloned from the repository');
$primary->succeeds(qw(node remove --force), $removed->{host});
$removed->remove_traces;
$primary->wait_until_healthy(3, every_ms => 2000);
$primary->succeeds(qw(rotate-password --force replication));
is($added->ctl(qw(backup key)), $passphrase, 'the passphrase is unchanged');

$primary->sql(q{INSERT INTO t VALUES ('confidential 2')});
$primary->succeeds(qw(backup now));
$primary->sql(q{INSERT INTO t VALUES ('confidential 3')});
my $segment = $primary->sql('SELECT pg_walfile_name(pg_switch_wal())');
$cluster->wait_for('the row is archived', sub { $primary->sql('SELECT last_archived_wal FROM pg_stat_archiver') ge $segment }, every_ms => 300);
ok(index(PatroniCluster::slurp("$primary->{data_directory}/pg_wal/$segment"), 'confidential 3') >= 0, 'a WAL segment has the text of a row');
$_->remove_traces for grep { $_ != $removed } $cluster->nodes;

my $objects = $s3->objects;
my @names = sort keys %$objects;
is(scalar(grep { m{/$segment-\w+$} } @names), 1, 'the bucket has that segment, uncompressed');
is_deeply([ grep { $objects->{$_} =~ /confidential/ } @names ], [], '... but no object has the text');
is_deeply([ grep { $objects->{$_} !~ /^Salted__/ } @names ], ['demo/backup/demo/patroni_bgw.owner'], 'only the record of the owner is not encrypted');

remove_tree($_->{directory}, { keep_root => 1 }) for $cluster->nodes;
for my $node (@original)
{
	PatroniCluster::spew("$node->{directory}/$_", $files{$_} =~ s/\Q$first->{directory}\E/$node->{directory}/gr) for keys %files;
	$node->succeeds(qw(setup --force));
	$node->start;
}
$first->wait_until_healthy(3, every_ms => 2000);
$second->succeeds(qw(restore --latest --force));
$first->wait_until_healthy(3, every_ms => 2000);
is($_->sql('SELECT v FROM t ORDER BY v'), join("\n", map { "confidential $_" } 1 .. 3), "the new $_->{name} has all rows") for @original;
$first->succeeds(qw(backup now));
done_testing();
