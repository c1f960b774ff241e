# The manual has a row for each code of "patroni_ctl check", with its status, and for each concern.  No code has two meanings.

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

done_testing();
