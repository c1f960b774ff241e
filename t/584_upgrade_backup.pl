# run as root
# With "patroni_ctl backup enable", an upgrade is followed by a full backup of the new version.

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Test::More;

# the stage of PostgreSQL 19 has a later pgBackRest than that of 18
local $ENV{PATH} = join ':', (grep { -d } ($ENV{NEXT_BINDIR} // '') =~ s{/pg/.*}{/bin/sid}r), $ENV{PATH};

my $up = MajorUpgrade->new('backup');
my ($cluster, $to) = @{$up}{qw(cluster to)};
my $repository = PatroniCluster::make_directory("$cluster->{base}/repository");
my ($release) = (PatroniCluster::run_command([qw(pgbackrest version)]))[1] =~ /2\.(\d+)/;

like($up->ctl(qw(backup enable --force --repository), $repository), qr/^0 /, 'backups are enabled');
my $leader = $up->wait_until_healthy;
my $said = $up->ctl(qw(upgrade --force --to), $to);

if ($release < ($to >= 19 ? 59 : 53))
{
	like($said, qr/^1 .*install pgBackRest 2\.\d+ or later/s, 'a pgBackRest that does not know the new version is refused');
}
else
{
	like($said, qr/^0 (?!.*cloned).*A full backup starts automatically/s, 'the upgrade succeeds');
	$cluster->soon('the new version has a full backup', qr/^\S+F=.*"db-id":2/m, sub { PatroniCluster::slurp("$repository/backup/demo/backup.info") },
			timeout => 300);
	is($leader->sql('SELECT archived_count > 0 FROM pg_stat_archiver'), 't', 'and archives WAL');
}

done_testing();
