# run as root
# run on disk
# Measures the pause of "patroni_ctl upgrade" for a client of PgBouncer, and how much of it is pg_upgrade --link:
#   TABLES='10 20000' UPGRADE_TESTS=t/583_upgrade_pause.pl scripts/major-upgrades.sh 17-18

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Test::More;

for my $n_tables (split ' ', $ENV{TABLES} // '10 20000')
{
	my $up = MajorUpgrade->new("t$n_tables", locks => 64 + int($n_tables / 50));
	my $cluster = $up->{cluster};

	$cluster->leader->sql("SET synchronous_commit = off; SELECT format('CREATE TABLE t%s AS SELECT 1', i) FROM generate_series(2, $n_tables) i \\gexec",
		timeout => 1200);
	$cluster->wait_until_replayed;
	my $writer = $up->{proxies}->pgbouncer_writer('app', interval_ms => 50);

	$up->ctl(qw(upgrade --force --no-wait --timeout 600 --to), $up->{to});
	my $began = $cluster->wait_for('the cluster is resumed', sub {
		my $times = ($cluster->key_json('rolling') // {})->{began_ms};

		return $times->{analyze} || $times->{undo} ? $times : undef;
	}, every_ms => 1000, timeout => 3000);

	die $up->wait_for_end->{message} if $began->{undo};
	$writer->wait_for_more;
	my $result = $writer->stop;

	is($up->running_versions, join(' ', ($up->{to}) x 3), "$n_tables tables are upgraded");
	is($result->{errors}, 0, 'without an error');
	PatroniCluster::measured(sprintf '%d tables: pause %.1f s, pg_upgrade %.1f s; stop %.1f s, seed %.1f s, adopt and start %.1f s', $n_tables,
		map { $_ / 1000 } $result->{longest_gap_ms},
		map { $began->{ $_->[1] } - $began->{ $_->[0] } } [qw(pg_upgrade seed)], [qw(stop pg_upgrade)], [qw(seed adopt)], [qw(adopt resume)]);
	$_->remove_traces for $cluster->nodes;
}

done_testing();
