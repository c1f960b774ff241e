# Each mistake that is planted makes "check" report its code, which was absent before.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('findings', members => 3, dcs => { LONG_LEASE, health => { check_interval => 0 } },
	parameters => { max_replication_slots => 4, max_wal_size => '32MB', min_wal_size => '32MB' });
my ($one, $two, $three) = $cluster->nodes;

sub provokes { my (@arguments) = @_; return $cluster->provokes($one, @arguments); }

$cluster->start;
$cluster->settle;
$cluster->check_reports($one, 'not_archived');

# The names of the files show that a certificate is from "setup".
my $stem = "$one->{directory}/main";
my $ctl = $one->{config}{ctl};
PatroniCluster::spew("$stem-node.pem", join '', map { PatroniCluster::slurp($ctl->{$_}) } qw(certfile keyfile));
PatroniCluster::spew("$stem.ca.crt", PatroniCluster::slurp($ctl->{cacert}));
$one->{config}{ctl} = { certfile => "$stem-node.pem", cacert => "$stem.ca.crt" };
$_->{config}{postgresql}{proxy_address} = "127.0.0.60:$_->{port}" for $one, $two;
$three->{config}{postgresql}{proxy_address} = "127.0.0.61:$three->{port}";
provokes(sub { $_->reconfigure for $cluster->nodes }, qw(certificate_lacks_address proxy_address_shared));

provokes(sub {
	$cluster->edit_config({ proxies => { hosts => { front =>
		{ type => 'pgbouncer', host => '127.0.0.50', port => PatroniCluster::free_port(), virtual_ip => '127.0.0.51' },
		beside => { type => 'haproxy', host => $one->{host}, aliases => ['db.invalid'], servers => { node1 => { host => $one->{host} } } } } },
		preferred_primary => { member => 'nobody' } });
}, qw(proxy_pair proxy_lacks_member proxy_outdated proxy_on_member certificate_lacks_proxy preferred_primary_absent));
$cluster->edit_config({ proxies => undef, preferred_primary => undef });

provokes(sub {
	PatroniCluster::make_directory("$two->{data_directory}.$_") for qw(diverged-data failed);
	PatroniCluster::spew("$two->{data_directory}.$_/PG_VERSION", "15\n") for qw(diverged-data failed);
}, qw(diverged_data_kept files_kept));

provokes(sub {
	$cluster->edit_config({ ignore_slots => [ { name => 'idle' } ] });
	$cluster->settle;
	$one->sql(q{SELECT pg_create_physical_replication_slot('idle', true); CREATE TABLE t ()});
	$one->sql('INSERT INTO t DEFAULT VALUES; SELECT pg_switch_wal()') for 1 .. 7;
	$one->sql($_) for 'REVOKE EXECUTE ON FUNCTION pg_read_binary_file(text) FROM rewinder', 'DROP EXTENSION patroni_bgw';
	$two->sql('SELECT pg_wal_replay_pause()');
}, qw(slot_retains_wal too_few_senders rewind_privileges extension_missing replay_paused));

done_testing();
