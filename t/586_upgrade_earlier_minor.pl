# The new version was released before the running minor version, and cannot restore its schema.  "upgrade check" names
# the obstacle and the way out.
# run as root

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Test::More;

MajorUpgrade::versions();
my ($old, $new) = map { index(PatroniCluster::slurp("$_/postgres"), 'pg_attver') >= 0 } @ENV{qw(PG_BINDIR NEXT_BINDIR)};

plan skip_all => 'needs an old version with the column option pg_attver, and a new one without it' if !$old || $new;

my $up = MajorUpgrade->new('minor');
my $said = $up->ctl(qw(upgrade check --to), $up->{to});

like($said, qr/^1 .*could not restore the schema.*unrecognized parameter "pg_attver"/s, 'the check fails, and names the option');
like($said, qr/released before the running minor version, so install its latest/, 'it names the way out');
$up->wait_until_healthy;
like($up->{cluster}->leader->sql('SHOW server_version'), qr/^$up->{from}\b/, 'the cluster still runs the old version');

done_testing();
