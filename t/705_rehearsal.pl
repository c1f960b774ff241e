# A rehearsal beside production leaves its subscription, jobs, proxies and callbacks alone.  A real recovery gets them all back,
# and one that undoes commits disables the subscription.

use strict;
use warnings;

use Backups qw(archive_segment small_wal wait_for_backups);
use PatroniCluster;
use PlainServer qw(append_to init_plain pg_ctl start_time);
use Proxies;
use Restores qw(time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'HAProxy or PgBouncer is not installed' unless Proxies::are_installed();
plan skip_all => 'pg_cron or pg_partman is not installed' if grep { !-e "$ENV{PG_BINDIR}/../lib/$_.so" } qw(pg_cron pg_partman_bgw);

my $repository;

# The only member of a new cluster with its own DCS.
sub new_member
{
	my ($name) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, config => sub {
		my ($node, $config) = @_;
		my $base = $node->{cluster}{base};

		$repository //= PatroniCluster::make_directory("$base/repository");
		$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0, owner_timeout => 16 };
		$config->{scope} = $node->{cluster}{scope} = 'rehearsal';
		$config->{name} = $node->{name} = $name;
		$config->{postgresql}{parameters}{unix_socket_directories} = "$base/s";
		small_wal(@_);
	});

	return ($cluster->nodes)[0];
}

my ($production, $drill, $successor) = my @nodes = map { new_member($_) } qw(production drill successor);
my $cluster = $production->{cluster};
my ($publisher) = PatroniCluster->new('publisher', members => 1)->nodes;
my $proxies = Proxies->new($cluster);
my $calls = PatroniCluster::make_directory("$cluster->{base}/calls") . '/log';

sub rows_of { my ($node) = @_; return $node->sql(q{SELECT string_agg(id::text, ',' ORDER BY id) FROM feed}); }
sub outside { return join '; ', $proxies->servers_up('primary'), $proxies->route('app'), scalar(() = PatroniCluster::slurp($calls) =~ /^on_start primary/mg); }
sub launchers_of { my ($node) = @_; return $node->sql(q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'cron|logical replication launcher'}); }
sub has_run_partman { my ($node) = @_; return $node->log_text =~ /pg_partman master background worker master process initialized/; }

init_plain($publisher);
append_to($publisher, 'postgresql.conf', "wal_level = logical\n");
pg_ctl($publisher, 'restart');
$publisher->sql('CREATE TABLE feed (id int PRIMARY KEY); CREATE PUBLICATION feed FOR TABLE feed; INSERT INTO feed VALUES (1)');

# HAProxy checks only at its start, so only members change it.
$proxies->write_member_file($_, 'app') for @nodes;
$proxies->start_pgbouncer('auth_type = trust');
$proxies->start_haproxy(\@nodes, sub { s/inter 1s(?=.*shutdown-sessions)/inter 24h/g; s/^(global\n)/$1    max-spread-checks 1\n/m });
my $dynamic = $production->{config}{bootstrap}{dcs};
$dynamic->{proxies} = { haproxy => { instances => { lb => $proxies->haproxy_instance } }, pgbouncer => $proxies->pgbouncer_section('app') };
delete $dynamic->{proxies}{pgbouncer}{password};
$dynamic->{postgresql}{callbacks}{on_start} = qq{sh -c 'echo \$0 \$1 >> $calls'};
$dynamic->{postgresql}{parameters}{shared_preload_libraries} = 'pg_cron,pg_partman_bgw';
$production->write_config;
$cluster->start;
wait_for_backups($cluster, 1);
$production->sql(<<"END");
CREATE TABLE feed (id int PRIMARY KEY);
CREATE SUBSCRIPTION feed CONNECTION 'host=127.0.0.1 port=$publisher->{port} user=postgres dbname=postgres' PUBLICATION feed;
END
$production->wait_for_sql(q{SELECT srsubstate = 'r' FROM pg_subscription_rel});
archive_segment($production);
my $own = "production; $production->{port} open; 1";
$cluster->is_soon(\&outside, $own, 'production controls both proxies, and has run its callback');

# Production releases the slot, as during any restart, but only after the rehearsal has its WAL.
$drill->{cluster}->start;
my @logs = map { $cluster->log_beside($_) } qw(haproxy pgbouncer);
my $changes = sub { scalar map { PatroniCluster::slurp($_) =~ /changed from CLI|RELOAD|PAUSE/g } @logs };
my $n_changes = $changes->();
like($drill->ctl(qw(restore --latest --copy --force)), qr/^0 .*subscription "feed" in database "postgres" continues when the isolation ends.*is isolated/s,
	'a rehearsal lists the subscription');
$production->sql('ALTER SUBSCRIPTION feed DISABLE');
$publisher->sql('INSERT INTO feed VALUES (2)');
$drill->soon_logs("the worker of $_ is delayed", qr/worker "$_[^"]*" waits until/) for 'logical replication', 'pg_cron', 'pg_partman';
my $started = start_time($drill);
$drill->stop;
$drill->start;
$drill->soon_true('the rehearsal is restarted', "SELECT pg_postmaster_start_time() > '$started' AND NOT pg_is_in_recovery()");
$drill->{cluster}->wait_for('it leads', sub { $drill->ctl('list') =~ /Leader \| running/ }, every_ms => 500);
like($drill->ctl(qw(backup enable --force --repository), PatroniCluster::make_directory("$cluster->{base}/own")), qr/^0 /, '... and gets its own repository');
like($drill->ctl('list'), qr/runs no subscriptions/, '... but remains isolated, which its verdict says');
ok(launchers_of($drill) == 0 && !has_run_partman($drill) && rows_of($drill) eq '1', 'it has run no worker, and received no row');
is(outside() . ', ' . $changes->(), "$own, $n_changes", 'the proxies have got no command, and no callback has run');
$drill->stop;
$production->sql('ALTER SUBSCRIPTION feed ENABLE');
ok($cluster->is_soon(sub { rows_of($production) }, '1,2', 'production gets every row') && has_run_partman($production), '... and runs its jobs');

archive_segment($production);
$production->stop;
$publisher->sql('INSERT INTO feed VALUES (3)');
$successor->{cluster}->start;
like($successor->ctl(qw(restore --latest --force)), qr/^0 .*compare with the publisher/s, 'production is lost, and restored on a new host');
$cluster->is_soon(\&outside, "successor; $successor->{port} open; 2", '... which gets the proxies, and runs the callback');
$cluster->is_soon(sub { rows_of($successor) . ' ' . launchers_of($successor) }, '1,2,3 2', '... the subscription and the schedulers');
wait_for_backups($successor->{cluster}, 2);
ok(scalar(() = glob "$repository/archive/*/*/*/" . archive_segment($successor) . '*'), '... and archives');

my $time = time_on($successor);
$publisher->sql('INSERT INTO feed VALUES (4)');
$successor->wait_for_sql('SELECT max(id) = 4 FROM feed');
like($successor->ctl(qw(restore --force --time), $time), qr/^0 (?!.*is isolated).*subscription "feed" in database "postgres" is now disabled/s, 'a restore undoes a row');
is($successor->sql('SELECT subenabled FROM pg_subscription'), 'f', '... and the subscription does not continue past it');
pg_ctl($publisher, qw(stop -m immediate));
done_testing();
