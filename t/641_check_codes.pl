# The web UI, the alerts and the emergency page use only codes and messages that exist,
# and the tests name every code.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my %is_code = map { $_ => 1 } PatroniCluster::slurp('src/cluster/findings.def') =~ /^FINDING\(\w+, "(\w+)"/mg;
my @used = map { PatroniCluster::slurp($_) =~ /(?:\bhas(?:Reason)?\('|\bfailure: '|\b(?:reason|code)=")(\w+)/g } glob 'src/rest/page*.js examples/*.yml';

ok(scalar @used, 'the web UI and the alerts use codes');
is_deeply([ grep { !$is_code{$_} } @used ], [], 'all of which exist');

my $source = join '', map { PatroniCluster::slurp($_) =~ s/"\s+"//gr } glob 'src/cluster/*.{c,def} src/node/self_check.c src/ctl/*.c';
my @phrases = map { /`(.*?)`/g } PatroniCluster::slurp('docs/emergency.md') =~ /^\| (`.*?) \| .*\]\(/mg;

is_deeply([ grep { index($source, s/^(?:move|rebuild) //r) < 0 } @phrases ], [], 'each phrase of the emergency tables is in a message');

# The verdict is a pure function, so a unit test can provoke its codes.  Those of "check" need real servers.
my $on_servers = join '', map { PatroniCluster::slurp($_) } grep { !/641_/ } glob 't/*.pl t/lib/*.pm t/lib/*/*.pm';
my $in_units = join '', map { PatroniCluster::slurp($_) } glob 'test/*/*.c';
my %row = reverse PatroniCluster::slurp('src/cluster/findings.def') =~ /^FINDING\((\w+), "(\w+)"/mg;

is_deeply([ grep { $on_servers !~ /\b$_\b/ && ($row{$_} =~ /^CHECK_/ || $in_units !~ /\b(?:$_|$row{$_})\b/) } sort keys %row ], [],
	'a test names each code');

done_testing();
