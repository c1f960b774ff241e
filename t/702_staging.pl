# setup --from-backup creates a cluster with production's data and an identity of its own.  After it has run, failed over
# and been removed, production's encrypted repository is unchanged.
# run as root

use strict;
use warnings;

use Hosts;
use JSON::PP qw(decode_json);
use ManualPage;
use PatroniCluster;
use Test::More;

my $obstacle = Hosts::obstacle();

plan skip_all => "the procedures of the manual need hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $hosts = Hosts->new;
my $repository = '/var/lib/pgbackrest';
my $setup = ManualPage->new('docs/restore.md', Hosts::major())->fetch('Creating a staging cluster', 'patroni_ctl setup') =~ s{/mnt/backup}{$repository}r;

# Wait until one of these hosts is the primary, and the others are its synchronous standbys.
sub primary_of
{
	my (@nodes) = @_;

	return $hosts->wait_for("one of @nodes is the primary", sub {
		my ($seen) = @_;
		(my $status, $$seen) = $hosts->try_on($nodes[0], 'patroni_ctl list --format json');
		my %role = map { $_->{Member} =~ s/.*\.//r => $_->{Role} } grep { $_->{State} =~ /running|streaming/ } @{ decode_json($status == 0 ? $$seen : '[]') };

		return !(grep { ($role{$_} // '') !~ /Leader|Sync|Quorum/ } @nodes) && (grep { $role{$_} eq 'Leader' } @nodes)[0];
	});
}

sub snapshot { return $hosts->on(1, "cd $repository; find . -printf '%p %T@ %C@\\n' | sort; find . -type f | sort | xargs sha256sum"); }

for my $host (1, 4, 5, 6)
{
	$hosts->boot($host);
	$hosts->on($host, 'install -d -o postgres -m 700 /var/lib/postgresql/{early,late}');
}
$hosts->on(1, "patroni_ctl setup --force --secure --scope demo --members 10.0.0.1 --backup-repository $repository --encrypt");
primary_of(1);
my $tablespace = q{CREATE TABLESPACE NAME LOCATION '/var/lib/postgresql/NAME'; CREATE TABLE NAME TABLESPACE NAME AS SELECT 1 AS id};
$hosts->sql(1, $tablespace =~ s/NAME/early/gr);
$hosts->sql(1, "ALTER SYSTEM SET archive_mode = on; CREATE ROLE dba SUPERUSER PASSWORD 'dba'; CREATE ROLE app PASSWORD 'app'");
$hosts->on(1, 'patroni_ctl backup now');
$hosts->sql(1, $tablespace =~ s/NAME/late/gr);
$hosts->sql(1, q{CREATE SUBSCRIPTION feed CONNECTION 'host=/publisher' PUBLICATION feed WITH (connect = false); ALTER SUBSCRIPTION feed ENABLE});
$hosts->sql(1, q{CREATE EXTENSION postgres_fdw; CREATE SERVER billing FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '10.0.0.1');}
	  . q{CREATE USER MAPPING FOR app SERVER billing OPTIONS (password 'of production')});
my %own = (
	'system identifier' => 'SELECT system_identifier FROM pg_control_system()',
	map { ("password of $_" => "SELECT rolpassword FROM pg_authid WHERE rolname = '$_'") } qw(postgres replicator dba));
my %production = map { $_ => $hosts->sql(1, $own{$_}) } keys %own;
my $key = 'PGBACKREST_REPO1_CIPHER_PASS=' . $hosts->on(1, 'patroni_ctl backup key');

# Production is stopped, so that any change of the repository is due to the staging cluster.
$hosts->on(1, 'systemctl stop patroni_supervisor@main patroni_store@main');
my $before = snapshot();

for my $case ([ $setup, 'backup key' ], [ "${key}x $setup", 'backup key' ], [ "$key $setup#other", '#demo' ],
	[ "$key $setup --timeline 7", 'timeline 7' ], [ "$key $setup --timeline 0", 'positive number' ],
	[ 'patroni_ctl setup --members 10.0.0.4 --timeline 1', 'needs --from-backup' ],
	[ "$key $setup/none", 'not mounted' ], [ "$key $setup --backup-repository $repository", 'is only read' ])
{
	like($hosts->run_on(4, "$case->[0] --force"), qr/^1 .*$case->[1]/s, "refused: $case->[1]");
}
is($hosts->on(4, 'ls /etc/patroni_bgw'), '', '... before any file is written');

$hosts->on(4, "$key $setup --secure --force --timeline 1 --wal-dir /var/lib/postgresql/wal");
for my $host (5, 6)
{
	$hosts->copy(4, '/etc/patroni_bgw/main.*', $host, '/etc/patroni_bgw');
	$hosts->on($host, 'patroni_ctl setup --force');
}
my $primary = primary_of(4, 5, 6);
is($hosts->sql($_, 'TABLE early; TABLE late'), "1\n1", "host $_ has the data of the backup and of the WAL") for 4, 5, 6;
isnt($hosts->sql($primary, $own{$_}), $production{$_}, "the $_ is not production's") for sort keys %own;
is($hosts->sql($primary, q{SELECT rolpassword IS NOT NULL FROM pg_authid WHERE rolname = 'app'}), 't', 'an application keeps its password');
is($hosts->sql($primary, 'SELECT subenabled, subslotname FROM pg_subscription'), 'f|', 'the subscription is disabled, and has no slot');
is($hosts->sql($primary, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'logical'}), 0, '... and no such worker is started');
is($hosts->sql($primary, 'SELECT srvoptions, umoptions FROM pg_foreign_server, pg_user_mapping'), '{host=/nonexistent}|', 'the foreign server leads nowhere');
is($hosts->sql($primary, 'SHOW archive_mode; SHOW default_text_search_config'), "off\npg_catalog.english", 'only harmless settings are copied');
is($hosts->on($primary, 'readlink /var/lib/postgresql/*/staging/pg_wal'), '/var/lib/postgresql/wal', 'the WAL is in its directory');
$hosts->wait_for('check finds no problem', sub { my ($seen) = @_; (my $status, $$seen) = $hosts->try_on(4, 'patroni_ctl check'); $status == 0 });

$primary = primary_of(4, 5, 6);
$hosts->sql($primary, 'INSERT INTO late VALUES (2); SELECT pg_switch_wal()');
$hosts->discard($primary);
my @rest = grep { $_ != $primary } 4, 5, 6;
is($hosts->sql(primary_of(@rest), 'INSERT INTO late VALUES (3); SELECT sum(id) FROM late'), 6, 'it fails over');
$hosts->on($_, 'systemctl stop patroni_supervisor@main') for @rest;
$hosts->discard($_) for @rest;
is(snapshot(), $before, "production's repository is unchanged");
done_testing();
