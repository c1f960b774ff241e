# An installation is refused while a server has loaded a library from before the previous release.
# run as root

use strict;
use warnings;

use File::Copy qw(copy);
use PatroniCluster;
use Test::More;

plan skip_all => 'only root can read the files that a process has mapped' if $> != 0;

my $cluster = PatroniCluster->new('unsupported', members => 1);
my ($node) = $cluster->nodes;
my $library = "$node->{directory}/patroni_bgw.so";

sub check_running { return join ' ', PatroniCluster::run_command([ 'sh', 'scripts/check-running.sh' ]); }

$cluster->start;
like(check_running(), qr/^0 +$/, 'a server of this release is accepted');

# Those releases are no longer built.  Like them, any other module lacks the name that the check looks for.
copy($node->sql(q{SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'}) . '/auto_explain.so', $library) or die "$library: $!\n";
$cluster->run_beside('session',
	[ qw(psql -X -U postgres -h), $cluster->{sockets}, '-p', $node->{port}, '-c', "LOAD '$library'", '-c', 'SELECT pg_sleep(600)' ]);

my $pid = $cluster->wait_for('the library is loaded', sub { $node->sql(q{SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'}) });

like(check_running(), qr/^1 .*process $pid has loaded a release .* before 1\.8.*HINT: +Upgrade to 1\.8/s, 'an older one is refused, with the way');
unlink $library;
like(check_running(), qr/^1 .*process $pid /s, '... also after its file was replaced');
$node->sql("SELECT pg_terminate_backend($pid, 60000)");
like(check_running(), qr/^0 +$/, '... until that process has ended');

done_testing();
