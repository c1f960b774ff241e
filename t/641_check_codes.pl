# The manual has a row for each code of "patroni_ctl check", of the verdict and of each concern.  No code has two meanings.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my ($reasons, $findings) = split /^## What check reports$/m, PatroniCluster::slurp('docs/reference/health.md');
my %codes = PatroniCluster::slurp('src/ctl/check/check_codes.h') =~ /X\(CHECK_\w+, "(\w+)", "(\w+)"\)/g;
my @concerns = PatroniCluster::slurp('src/cluster/concerns.c') =~ /\[CONCERN_\w+\] = \{ "(\w+)"/g;

ok(keys %codes && @concerns, 'the codes are found in the source');
is_deeply({ $findings =~ /^\| `(\w+)` \| (problem|warning|note) \|/mg }, \%codes, 'the table of findings has exactly these');
is_deeply([ grep { $reasons =~ /^\|[^|]*`$_`/m } sort keys %codes ], [], 'none is also the code of a reason');
is_deeply([ grep { $reasons !~ /`$_`/ } @concerns ], [], 'each concern is described');

my (%listed, %documented);
my $list = PatroniCluster::slurp('src/cluster/verdict_codes.h');

push @{ $listed{$1} }, lc $2 while $list =~ /X\(REASON_\w+, "(\w+)", SEVERITY_(\w+),/g;
for my $row ($reasons =~ s/^## What members report.*//msr =~ /^\| (`.*?` \| [a-z ]+) \|/mg)
{
	$documented{$_} = [ split / or /, $row =~ s/.* \| //r ] for $row =~ /`(\w+)`/g;
}
ok(scalar keys %listed, 'the codes of the verdict are found in the source');
is_deeply(\%documented, \%listed, 'the table of reasons has exactly these, with their severities');

my %is_code = map { $_ => 1 } keys %listed, @concerns;
my @used = map { PatroniCluster::slurp($_) =~ /(?:\bhas(?:Reason)?\('|\bfailure: '|\breason=")(\w+)/g } glob 'src/rest/page*.js examples/*.yml';

ok(scalar @used, 'the web UI and the alerts use codes');
is_deeply([ grep { !$is_code{$_} } @used ], [], 'all of which exist');

my $source = join '', map { PatroniCluster::slurp($_) =~ s/"\s+"//gr } glob 'src/cluster/*.c src/node/self_check.c src/ctl/*.c';
my @phrases = map { /`(.*?)`/g } PatroniCluster::slurp('docs/emergency.md') =~ /^\| (`.*?) \| .*\]\(/mg;

is_deeply([ grep { index($source, s/^(?:move|rebuild) //r) < 0 } @phrases ], [], 'each phrase of the emergency tables is in a message');

done_testing();
