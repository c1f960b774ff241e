# Parameters of PostgreSQL 17 and later: transaction_timeout does not end our sessions, a promotion does not wait
# for the WAL summarizer, and check reports synchronized_standby_slots and settings of replication that differ.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my ($major) = (PatroniCluster::run_command([ PatroniCluster::program('postgres'), '-V' ]))[1] =~ /(\d+)/;
plan skip_all => 'needs PostgreSQL 17 or later' if $major < 17;

my $cluster = PatroniCluster->new('seventeen', members => 2, dcs => { LONG_LEASE },
	parameters => { transaction_timeout => '10min', summarize_wal => 'on', archive_mode => 'on', archive_command => 'true' });
my ($one, $two) = $cluster->nodes;
my $script = "$one->{directory}/post_bootstrap";

PatroniCluster::spew($script, <<'END_OF_TEXT');
#!/bin/sh
exec psql -X -d "$1" -c "CREATE TABLE seen AS SELECT 'script' AS who, current_setting('transaction_timeout') AS timeout" -c "
	CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS
	'BEGIN INSERT INTO public.seen VALUES (tg_tag, current_setting(''transaction_timeout'')); END';
	CREATE EVENT TRIGGER note ON ddl_command_start WHEN TAG IN ('CREATE EXTENSION') EXECUTE FUNCTION note()"
END_OF_TEXT
chmod 0755, $script;
$one->{config}{bootstrap}{post_bootstrap} = $script;
$one->write_config;
$cluster->start;
is($one->sql("SELECT string_agg(who || '=' || timeout, ' ' ORDER BY lower(who)) FROM seen"), 'CREATE EXTENSION=0 script=0',
	'the supervisor and its scripts have no transaction_timeout');
is($one->sql('SHOW transaction_timeout'), '10min', 'other sessions have it');

$one->sql("ALTER SYSTEM SET synchronized_standby_slots = 'node2'");
$one->sql('SELECT pg_reload_conf()');
$cluster->is_soon(sub { scalar(($cluster->patroni_ctl('check'))[1] =~ /^node1: synchronized_standby_slots is "node2"/m) },
	1, 'check reports synchronized_standby_slots');

if ($major >= 18)
{
	$two->sql('ALTER SYSTEM SET max_active_replication_origins = 2');
	like($cluster->ctl(qw(restart --force), $cluster->{scope}, $two->{name}), qr/^0 /, 'a standby gets fewer replication origins');
	like($cluster->ctl('check'), qr/^node2: max_active_replication_origins is "2", but "10" on node1/m, '... which check reports');
	$cluster->settle;
}

# After a failover, a slot's copy could not be used with its plugin.
if ($two->sql("SELECT count(*) FROM pg_settings WHERE name = 'output_plugin_libraries'"))
{
	$two->sql($_) for 'ALTER SYSTEM SET output_plugin_libraries = pgoutput', 'SELECT pg_reload_conf()';
	$cluster->soon('check reports a standby that allows other output plugins', qr/^node2: output_plugin_libraries is "pgoutput", but/m, sub { $cluster->ctl('check') });
}

# Each time the summarizer wakes without new WAL, it doubles its sleep, up to 30 s.  The WAL must end within a segment.
$one->sql('SELECT pg_current_xact_id()');
$cluster->wait_until_replayed;
my $summarizer = $two->sql('SELECT summarizer_pid FROM pg_get_wal_summarizer_state()');
for (1 .. 12)
{
	kill 'HUP', $summarizer;
	$two->wait_for_sql("SELECT wait_event = 'WalSummarizerWal' FROM pg_stat_activity WHERE pid = $summarizer");
}
my $offset = $two->log_size;
$cluster->switch_to($two);
$two->wait_for_log(qr/promoted to primary on timeline 2 after/, $offset);
my ($took_ms) = $two->log_text($offset) =~ /promoted to primary on timeline 2 after (\d+) ms/;
cmp_ok($took_ms, '<', BUSY_MS, 'the promotion does not wait until the summarizer wakes by itself');

done_testing();
