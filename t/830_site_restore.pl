# One command restores two sites: the standby site keeps its old data, follows, and can then take over and back up.
# PATRONI_TEST_LONG=1 adds a cancellation, a lost link, and the loss of the primary site in the middle.

use strict;
use warnings;

use Backups qw(labels_in wait_for_backups);
use LocalSites;
use PatroniCluster;
use Restores qw(kept_on time_on);
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $is_long = $ENV{PATRONI_TEST_LONG};
my ($repository, $gate);

# While the file $gate exists, the recovery of a restore waits.
sub configure
{
	my ($node, $config) = @_;

	if (!$repository)
	{
		my $bin = PatroniCluster::make_directory("$node->{cluster}{base}/bin");

		$repository = PatroniCluster::make_directory("$node->{cluster}{base}/repository");
		$gate = "$bin/gate";
		PatroniCluster::spew("$bin/pgbackrest", "#!/bin/sh\nwhile [ -e patroni.restore.conf -a -e $gate ]; do touch $gate.reached; sleep 0.2; done\n"
			  . 'exec ' . PatroniCluster::program('pgbackrest') . qq{ "\$@"\n});
		chmod 0755, "$bin/pgbackrest";
		$ENV{PATH} = "$bin:$ENV{PATH}";    ## no critic (RequireLocalizedPunctuationVars)
	}
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
	return;
}

my $sites = LocalSites->new('site_restore', members => [ 1, $is_long ? 2 : 1 ], config => \&configure);
my ($north, $south) = $sites->sites;
my ($primary) = $north->nodes;
my ($standby) = $south->nodes;

sub all_rows { return join ' ', $sites->rows_of($north->nodes, $south->nodes); }
sub everywhere { my ($rows) = @_; return join ' ', ($rows) x (1 + $south->nodes); }
sub n_backups { return scalar labels_in($repository, $north->{scope}); }

sub begin_restore
{
	my (@words) = @_;

	unlink "$gate.reached";
	PatroniCluster::spew($gate, '');
	$north->run_beside('restore', [ $ENV{PATRONI_CTL}, '-c', $primary->{yaml}, @words ]);
	$sites->wait_for('the recovery has begun', sub { -e "$gate.reached" });
	return $north->stop_beside('restore', 'KILL');
}

sub end_of_restore
{
	unlink $gate;
	return $sites->wait_for('the restore has ended', sub { my $state = $north->key_json('rolling')->{state}; $state ne 'running' && $state });
}

wait_for_backups($north, 1);
$sites->insert('north', 1);
my @restore = (qw(restore --force --time), time_on($primary));
$sites->insert('north', 2);
$sites->wait_until_ready('north');
like($standby->ctl(@restore), qr/^1 .*cannot restore: this is the standby site.*on a node of site "north"/s, 'the standby site refuses the command');

if ($is_long)
{
	my $parent = $standby->{directory};

	chmod 0500, $parent;
	like($primary->ctl(@restore), qr/^1 .*site "south", node1: directory .* must be writable.*Nothing was changed/s, 'a member of the other site that cannot keep its data prevents it');
	chmod 0700, $parent;

	begin_restore(@restore);
	$sites->outlast_lease;
	is($sites->key_json('sites')->{site}, 'north', 'no site takes over while the primary site is stopped');
	like($standby->ctl(qw(site-failover --force --accept-data-loss)), qr/^1 .*is paused/s, '... not even on request');
	like($primary->ctl(qw(restore --cancel)), qr/^0 /, 'the restore is canceled');
	is(end_of_restore(), 'canceled', '... and ends');
	$sites->insert('north', 3);
	$sites->wait_until_ready('north');
	is(all_rows(), everywhere('[1,2,3]'), 'both sites continue with the old data');
	is(join('', map { kept_on($_) } $south->nodes), '', '... and the standby site has moved nothing');
}

my $before = $sites->key_json('sites');
my $n_before = n_backups();
like($primary->ctl(@restore), qr/^0 .*Success: the cluster is restored\n.*Site "south" follows/s, 'the restore succeeds');
is(all_rows(), everywhere('[1]'), 'all members of both sites have the restored data');
is(scalar kept_on($_), 1, "$_->{name} of the standby site has kept its old data") for $south->nodes;
my $lease = $sites->key_json('sites');
ok($lease->{restored_timeline} > $before->{claimed_timeline} && $lease->{claimed_timeline} >= $lease->{restored_timeline}, 'the lease has the new timeline');
is($lease->{term}, $before->{term}, 'no site has taken over');
$sites->wait_for('the restored cluster has a backup', sub { n_backups() > $n_before });

if ($is_long)
{
	@restore = (qw(restore --force --time), time_on($primary));
	$sites->insert('north', 4);
	$sites->wait_until_ready('north');
	$sites->set_link(0);
	like($primary->ctl(@restore, qw(--timeout 30)), qr/^0 .*Success: the cluster is restored.*does not follow yet/s, 'without the link, the command says that the standby site lags');
	is(join('', $sites->rows_of($south->nodes)), '', 'that site does not serve the undone data');
	is(scalar kept_on($_), 1, "... and $_->{name} leaves it in place") for $south->nodes;
	like($standby->ctl(qw(site-failover --force --accept-data-loss)), qr/^1 .*data from before the last restore/s, '... and does not take over with it');
	like($primary->ctl(qw(restore --force --other-site-is-off --name unknown)), qr/^1 .*the target is not in the WAL.*Nothing was changed/s, 'another restore ends early meanwhile');
	$sites->set_link(1);
	$sites->wait_until_ready('north');
	is(all_rows(), everywhere('[1]'), 'it follows when the link is back');

	@restore = (qw(restore --force --time), time_on($primary));
	$sites->insert('north', 5);
	$sites->wait_until_ready('north');
	begin_restore(@restore);
	$primary->kill9;
	$primary->remove_traces;
	like($standby->ctl(qw(site-failover --force --other-site-is-off)), qr/^0 /, 'the primary site is lost in the middle, and the other takes over by force');
	$sites->insert('south', 6);
	unlink $gate;
	$primary->start;
	is(end_of_restore(), 'failed', 'the restore fails when that site returns');
	like($north->key_json('rolling')->{message}, qr/site "south" has taken over/, '... and says why');
	$sites->wait_until_ready('south');
	is(all_rows(), everywhere('[1,5,6]'), 'both sites have the data of the site that took over');
}
else
{
	$sites->insert('north', 3);
	$sites->wait_until_ready('north');
	$n_before = n_backups();
	$primary->kill9;
	is(join('', $sites->rows_of($sites->insert('south', 4))), '[1,3,4]', 'the standby site takes over with the restored data');
	$sites->soon('... and takes a backup', sub { n_backups() > $n_before });
}

done_testing();
