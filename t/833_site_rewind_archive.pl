# A former primary site is rewound after the other site has removed the WAL since their fork, and gets that from the archive.

use strict;
use warnings;

use Backups qw(wait_for_backups);
use LocalSites;
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $sites = LocalSites->new('site_rewind_archive', members => [ 1, 1 ], config => sub {
	my ($node, $config) = @_;
	my $dcs = $config->{bootstrap}{dcs};

	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$dcs->{backup} = { repository => $repository, interval => 0 };
	@{ $dcs->{postgresql}{parameters} }{qw(wal_keep_size max_slot_wal_keep_size)} = ('16MB', '1MB');
});
my ($north) = $sites->sites;
my ($old) = $north->nodes;

wait_for_backups($north, 1);
$sites->insert('north', 1);
$sites->wait_until_ready('north');
$sites->set_link(0);
$sites->insert('north', 99);
$old->kill9;
$old->remove_traces;

my $new = $sites->insert('south', 2);

$new->sql('SELECT pg_switch_wal(); INSERT INTO t VALUES (3)');
my $segment = $new->sql('SELECT pg_walfile_name(pg_current_wal_lsn())');

$new->sql('UPDATE t SET id = id; SELECT pg_switch_wal()') for 1 .. 18;
$sites->wait_for("$segment is removed", sub {
	$new->sql('CHECKPOINT');
	return $new->sql("SELECT count(*) FROM pg_ls_waldir() WHERE name = '$segment'") == 0;
});

# Until it is consistent, that site has no leader.
$old->start;
$sites->wait_until_ready('south');
is(join('', $sites->rows_of($old)), '[1,2,3]', 'the former primary site follows');
like(PatroniCluster::slurp($old->{log}), qr/pg_rewind completed.*restored log file "$segment" from archive/s, '... by a rewind and the archive');

done_testing();
