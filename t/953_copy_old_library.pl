# After a package update, the primary runs the library of 1.5.0 until its restart.  "copy" works, and restricts the owners' code.
# The WAL of the new library can be replayed after a rollback.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use PatroniCluster;
use Test::More;
use TwoReleases;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'release 1.5.0 is not built' unless use_old_release('1.5.0');

my $cluster = PatroniCluster->new('old_library', members => 1, dcs => { LONG_LEASE }, parameters => { session_preload_libraries => 'plpgsql, auto_explain' }, config => sub {
	my ($node, $config) = @_;

	use_own_server(@_);
	small_wal(@_);
	$config->{bootstrap}{dcs}{backup} = { repository => "$node->{cluster}{base}/repository", interval => 0 };
});
my ($node) = $cluster->nodes;

PatroniCluster::make_directory("$cluster->{base}/repository");
$cluster->start_etcd;
start_with($node, 'old');
wait_for_backups($cluster, 1);
$node->sql(<<'END');
CREATE ROLE owner; CREATE SCHEMA s AUTHORIZATION owner; SET ROLE owner;
CREATE FUNCTION s.who(int) RETURNS text IMMUTABLE RETURN current_user;
CREATE TABLE s.coded (id int, who text GENERATED ALWAYS AS (s.who(id)) STORED); INSERT INTO s.coded VALUES (1);
CREATE TABLE s.checked (id int CHECK (random() < 2));
CREATE TABLE s.plain (id serial PRIMARY KEY, at timestamptz CHECK (at <= now()));
CREATE FUNCTION s.stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'; CREATE TRIGGER t BEFORE INSERT ON s.plain EXECUTE FUNCTION s.stamp()
END
like($node->ctl(qw(copy create --latest -d postgres)), qr/^0 /, 'there is a copy');
my $oid = $node->sql(q{SELECT 's.plain'::regclass::oid; DROP TABLE s.coded, s.checked; DROP TABLE s.plain});
like($node->ctl(qw(copy drops)), qr/^0 .*\| 4 files, OID \d+ .*\| 3 files, OID $oid /s, 'drops without names can be told apart');
like($node->ctl(qw(copy restore -t plain)), qr/^0 (?!.*superuser).*found no difference/s, 'with the old package, a table without code is restored');
like($node->ctl(qw(copy restore -t checked)), qr/^0 .*would run as a superuser, because the primary/s, '... and one with code gets a warning');
like(join(' ', PatroniCluster::run_command([ 'script', '-qec', "$ENV{PATRONI_CTL} -c $node->{yaml} copy restore -t coded", '/dev/null' ], input => "n\n", timeout => 600)),
	qr/^1 .*Do you trust.*Nothing was restored/s, '... or a question at a terminal');

install($node, 'new');
for my $words ([qw(-t coded)], [qw(-t coded --data-only --force)], [qw(--as whole)])
{
	like($node->ctl(qw(copy restore), @$words), qr/^0 (?!.*superuser).*found no difference/s, "after the update of the package, copy restore @$words needs no warning");
}
is($node->sql('SELECT DISTINCT who FROM s.coded', database => $_), 'owner', "... and the code has run as its owner in database $_") for qw(postgres whole);
$node->ctl(qw(copy remove));

$node->stop;
start_with($node, 'new');
$cluster->settle;
$node->sql('DROP TABLE s.plain; INSERT INTO s.checked VALUES (7)');
like($node->ctl(qw(copy drops)), qr/^0 .*\| s.plain /s, 'after a restart, the primary writes names to the WAL');

install($node, 'old');
local $ENV{PATRONI_CTL} = programs_of('old') . '/patroni_ctl';
like($node->ctl(qw(copy drops)), qr/^0 (?:.*?\| drop ){3}/s, 'release 1.5.0 reads WAL that has names');
like($node->ctl(qw(copy create --latest -d postgres)), qr/^0 /, '... and replays it');
like($node->ctl(qw(copy restore -t checked --as later)), qr/^0 .*: 1 rows/s, '... to its end');
$node->ctl(qw(copy remove));
done_testing();
