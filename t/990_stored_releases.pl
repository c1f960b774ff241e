# A cluster that any release has stopped starts with this one, and everything that it had stored is still in use.
# STATE is one of the states in t/fixtures, by default "stopped".  FROM limits the test to one release.
# "stopped" only starts the cluster and takes a backup; the other states also replace the key of the secrets, and run "check".
# The long variant does that too, rotates the passwords again, switches over and restores a backup.
# run as root

use strict;
use warnings;

use Hosts;
use JSON::PP qw(decode_json);
use List::Util qw(any);
use StoredCluster;
use StoredState;
use Test::More;

my $state = $ENV{STATE} // 'stopped';
my $is_long = $ENV{PATRONI_TEST_LONG};
my $obstacle = StoredCluster::obstacle();

plan skip_all => "the stored clusters need hosts with systemd: $obstacle" if $obstacle;

my $hosts = Hosts->new(interval_s => 2);
my ($release, $stored, $leader);

sub ctl { my ($words) = @_; return $hosts->run_on(1, "patroni_ctl $words"); }

sub is_healthy
{
	my ($when) = @_;

	$hosts->soon("$release: the cluster is healthy $when", qr/Health: healthy \(3 of 3/, 1, 'patroni_ctl list');
	($leader) = ctl('list -f tsv') =~ /\.(\d)\tLeader/;
	return;
}

# Does $whole have everything that $part has?  A list may have grown at its end.
sub contains
{
	my ($whole, $part) = @_;

	return defined $whole && $whole eq $part unless ref $part eq 'HASH' || ref $part eq 'ARRAY';
	return ref $whole eq 'HASH' && !any { defined $part->{$_} && !contains($whole->{$_}, $part->{$_}) } keys %$part if ref $part eq 'HASH';
	return ref $whole eq 'ARRAY' && !any { defined $part->[$_] && !contains($whole->[$_], $part->[$_]) } keys @$part;
}

# This comes first, because the verdict reports that the stored backups are missing.
sub test_backup
{
	my $had_owner = any { $_->[1] =~ /patroni_bgw\.owner$/ } $stored->files;

	like(ctl('backup now'), qr/^0 .*Success/s, "$release: a backup is written to its repository");
	return is(scalar(any { $hosts->on($_, 'journalctl -u patroni_supervisor@main') =~ /now owns the backup repository/ } NODES), !$had_owner,
		"$release: the cluster takes the repository over only if it had no owner file");
}

sub test_keys
{
	is($stored->key('initialize'), $stored->stored_key('initialize'), "$release: it is the same cluster");
	for my $name (grep { $stored->stored_key($_) } qw(config history promotions leader_changes node_list))
	{
		my ($now, $before) = map { decode_json($_) } $stored->key($name), $stored->stored_key($name);

		delete $before->{pause} if $name eq 'config';
		ok(contains($now, $before), "$release: the key \"$name\" has lost nothing") or diag explain $before, $now;
	}
	return is(scalar(() = ctl('history -f tsv') =~ /^\d+\t\d+\t/mg), scalar @{ decode_json($stored->key('history') || '[]') }, "$release: the history is shown");
}

sub test_extension
{
	my @before = @{ $stored->fact('extension') };
	my $read_views = join '', map { /^view (\S+)/ ? "SELECT count(v::text) FROM $1 v;" : () } @before;

	is_deeply([ extension_objects($hosts, $leader) ], \@before, "$release: its version of the extension has the same objects");
	like($hosts->run_sql($leader, $read_views), qr/^0 /, "$release: all its views work with this library");
	$hosts->sql($leader, "ALTER EXTENSION patroni_bgw UPDATE; $read_views");

	# a view may get further columns, and a function further arguments
	my $after = join "\n", '', extension_objects($hosts, $leader);

	is(join("\n", grep { index($after, "\n$_") < 0 } map { s/^(function [^(]*\([^)]*)\).*/$1/r } @before), '', "$release: an update keeps them");
	return is($hosts->sql($leader, q{SELECT count(*), has_table_privilege('app', 'patroni.member', 'SELECT') FROM member_names}), '3|t',
		"$release: and the user's view and grant");
}

sub test_passwords
{
	my $passwords = $stored->fact('passwords');
	my @roles = sort keys %$passwords;

	return is($hosts->on(2, join ' && ', map { "patroni_ctl show-password $_" } @roles), join("\n", @$passwords{@roles}), "$release: the rotated passwords are in use");
}

sub test_proxies
{
	my $psql = 'PGPASSWORD=secret psql -XAtc "SELECT inet_server_addr()"';

	$hosts->soon("$release: port $_ of the proxy leads to the primary", qr/^0 10\.0\.0\.$leader\b/, 1,
		"$psql 'host=10.0.0.${\ PROXY} port=$_ user=app dbname=app sslmode=verify-full sslrootcert=/etc/patroni_bgw/main.ca.crt'") for 5000, 6432;
	return;
}

sub test_slot
{
	$hosts->soon("$release: node $_ has the logical slot", qr/^0 t/, $_, Hosts::psql_command(q{SELECT is_safe FROM patroni.slot WHERE name = 'feed'})) for NODES;
	return;
}

sub test_restore
{
	$hosts->sql($leader, q{CREATE TABLE kept AS SELECT 1; SELECT pg_create_restore_point('before'); DROP TABLE kept});
	like(ctl('restore --force --name before'), qr/^0 .*Success/s, "$release: a restore succeeds");
	($leader) = ctl('list -f tsv') =~ /\.(\d)\tLeader/;
	return is($hosts->sql($leader, 'TABLE kept'), 1, "$release: it has brought the table back");
}

my @releases = $ENV{FROM} // StoredState::releases($state);

ok(@releases > 0, "there are releases with the state \"$state\"");
for my $name (@releases)
{
	($release, $stored) = ($name, StoredCluster->new($hosts, $name, $state));

	my $has_backups = decode_json($stored->stored_key('config'))->{backup};

	$stored->start;
	$hosts->soon("$release: all members run", qr/^0 (?=.*\tLeader\t)(?:.*\t(?:running|streaming)\t){3}/s, 1, 'patroni_ctl list -f tsv');
	test_backup() if $has_backups;
	is_healthy('after the start');
	is(join(' ', $stored->cloned_nodes), '', "$release: no member was cloned");
	test_keys();
	test_extension();
	test_slot() if ($stored->stored_key('status') // '') =~ /"feed"/;
	test_passwords() if $stored->fact('passwords');
	test_proxies() if $stored->has_proxies;
	if ($is_long || $state ne 'stopped')
	{
		like(ctl('rotate-password --force ' . ($is_long && $stored->fact('passwords') ? 'all' : 'key')), qr/^0 /, "$release: a rotation succeeds");
		$hosts->soon("$release: check finds no problem", qr/^0 .*problems: 0/s, 1, 'patroni_ctl check');
	}
	if ($is_long)
	{
		my ($candidate) = ctl('list -f tsv') =~ /^demo\t(\S+)\t\S+\t(?:Sync Standby|Quorum Standby|Replica)/m;

		like(ctl("switchover --force --candidate $candidate"), qr/^0 .*Success/s, "$release: a switchover succeeds");
		is_healthy('after it');
		test_proxies() if $stored->has_proxies;
		test_restore() if $has_backups;
	}
	$stored->discard;
}

done_testing();
