# "make check-release" keeps the result of each part, and reports as passed only a part whose tests all ran and passed.

use strict;
use warnings;

use Cwd qw(abs_path);
use File::Temp qw(tempdir);
use PatroniCluster;
use Test::More;

plan skip_all => 'Git is not installed' unless PatroniCluster::program('git');

my $script = abs_path('scripts/release-results.sh');
my $tree = tempdir(CLEANUP => 1);

local @ENV{qw(BUILD HOME)} = (tempdir(CLEANUP => 1), $tree);

sub in_tree { my ($command) = @_; return (PatroniCluster::run_command([ 'sh', '-c', "cd '$tree' && $command" ]))[ 0, 1 ]; }
sub missing { return join ' ', split ' ', (in_tree("'$script' missing good bad absent empty half new"))[1]; }
sub table { my ($parts) = @_; return join ' ', in_tree("'$script' table $parts"); }
sub commit { return in_tree('git add -A && git -c user.name=test -c user.email=test@example.invalid commit -qm test'); }

sub record
{
	my ($part, $tally, $skips) = @_;

	PatroniCluster::spew("$ENV{BUILD}/tally", $tally);
	PatroniCluster::spew("$ENV{BUILD}/tally.skips", $skips);
	return in_tree("'$script' record $part \$('$script' commit) '$ENV{BUILD}/tally'");
}

in_tree('git init -q && mkdir t && echo "t/1.pl: expected" > t/expected-skips.txt');
commit();
record('good', "3 0 tap\n1 0 lint\n", "t/1.pl: expected\n");
record('bad', "3 1 tap\n", '');
record('absent', "0 0 tap\n", "t/2.pl: Citus is not installed\n");
record('empty', '', '');
record('half', "3 0 tap\n", "t/3.pl: needs root\n");

like(table('good'), qr/^0 .*\ngood +[[:xdigit:]]{12} +4 +0  passed$/, 'a part passes despite an expected skip');
like(table('bad good'), qr/^[1-9].*\nbad .* failed\n/, 'one failed part fails the table');
like(table('absent'), qr/^[1-9].*\n.* could not run\n.*Citus is not installed/, 'a part that could not run is shown with the reason');
like(table('empty'), qr/^[1-9].*\n.* ran no test$/, 'a part without a test has not passed');
like(table('half'), qr/^[1-9].*\n.* incomplete\n/, 'nor has one that skipped tests');
like(table('new'), qr/^[1-9].*\n.* not run$/, 'nor one without a result');
is(missing(), 'bad absent empty half new', 'only the others are run again');

in_tree('touch change');
like(missing(), qr/^good/, 'a change of the work tree outdates a result');
record('half', "3 0 tap\n", '');
like(missing(), qr/half/, 'a result for uncommitted changes is not reused');
commit();
like(table('good'), qr/passed, not on the present commit$/, 'the table marks the result of an earlier commit');
in_tree("'$script' forget good");
like(table('good'), qr/not run$/, 'an interrupted part has no result');

done_testing();
