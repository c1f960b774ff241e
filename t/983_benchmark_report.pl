# The tables of the README and of the benchmark page are those of the stored results, and the README has no figure with few runs.

use strict;
use warnings;

use lib 'bench/lib';

use BenchReport;
use File::Temp qw(tempdir);
use JSON::PP ();
use PatroniCluster;
use Test::More;

my $directory = tempdir(CLEANUP => 1);
my %pages = (report => 'docs/internals/benchmarks.md', readme => 'README.md');

# Update copies of both pages from the stored results, whose series $change may edit.  Returns the error, and the copies.
sub report
{
	my ($change) = @_;
	my $results = JSON::PP::decode_json(PatroniCluster::slurp('bench/results/benchmarks.json'));

	$change->($results->{series});
	PatroniCluster::spew("$directory/results", JSON::PP::encode_json($results));
	PatroniCluster::spew("$directory/$_", PatroniCluster::slurp($pages{$_})) for keys %pages;
	my ($status, undef, $err) = PatroniCluster::run_command([ qw(bench/bench.pl --report-only), map { "--$_=$directory/$_" } 'results', keys %pages ]);

	return { error => $status ? $err : '', map { $_ => PatroniCluster::slurp("$directory/$_") } keys %pages };
}

my $report = report(sub { });

is($report->{error}, '', 'the stored results are enough for the README');
ok($report->{$_} eq PatroniCluster::slurp($pages{$_}), "\"make bench-report\" would not change $pages{$_}") for sort keys %pages;

my ($text) = $report->{readme} =~ /^## Performance\n(.*?)^## /ms;

is(join(', ', $text =~ s/<!--headline-->.*?<!--end-->//sr =~ /([\d.]+ (?:m?s|%|times|MB)(?!\w))/g), '', 'the README has no figure outside its table');

for my $key (qw(ours-hosts.pool-dead patroni-hosts-tuned.pool-switchover))
{
	$report = report(sub { my ($series) = @_; splice @{ $series->{$key}{seconds} }, 4; });
	like($report->{error}, qr/needs 5 runs, but \Q$key\E has 4/, "four runs of $key are refused");
	ok($report->{readme} eq PatroniCluster::slurp('README.md'), 'and the README is unchanged');
}
like(report(sub { my ($series) = @_; $series->{'ours-hosts.pool-dead'}{busy_percent} = 90; })->{error}, qr/needs an idle machine/, 'so are runs on a busy machine');
like(report(sub { my ($series) = @_; $series->{'patroni-hosts-tuned.pool-cut'}{build} = '1.0.0'; })->{error}, qr/must be of one benchmark/, "and a peer's earlier runs");

$report = report(sub {
	my ($series) = @_;

	$series->{'repmgr.dead'} = { %{ $series->{'repmgr.dead'} }, seconds => [ 1, 1 ], values => { gap_ms => [ (77_700) x 2 ] } };
	$series->{'repmgr.postmaster'} = { %{ $series->{'repmgr.postmaster'} }, seconds => [ 1, 1, 1 ], values => { gap_ms => [ (88_800) x 3 ] } };
	for my $scenario (qw(switchover postmaster))
	{
		my %common = (%{ $series->{"floor.$scenario"} }, seconds => [ (1) x 5 ]);
		my ($ours, $floor) = map { +{ gap_ms => $_ } } [ 110, 110, 300, 330, 330 ], [ 100, 100, 200, 300, 300 ];

		($ours->{gap_ratio}, $floor->{gap_ratio}) = ([ 1.1, 1.1, 1.5, 1.1, 1.1 ], [ (1) x 5 ]) if $scenario eq 'switchover';
		@$series{ "ours-setup.$scenario", "floor.$scenario" } = map { +{ %common, values => $_ } } $ours, $floor;
	}
});
unlike($report->{report}, qr/77\.7/, 'a row with two runs is omitted');
like($report->{report}, qr/\| 88\.8 \| 88\.8 \|.* \| 3 \|$/m, 'one with three is not emphasized');
like($report->{report}, qr/^\| switchover, over the floor\S* \| 1\.10 \|/m, 'a ratio compares the runs of each round');
like($report->{report}, qr/^\| postmaster killed, over the floor \(not alternated\)\S* \| 1\.50 \|/m, 'without rounds, it compares the medians and says so');

my @runs = map { +{ clusters => $_, ttl_s => 30, writes_per_s => 0 } } 100, 100, 100, 1;

@{ $runs[$_]{delay} }{qw(min median max n)} = ((10, 40, 20)[$_]) x 4 for 0 .. 2;
is_deeply(
	[ map { [ @$_{qw(clusters n_runs delay)} ] } @{ BenchReport::sizes_of(\@runs) } ],
	[ [ 100, 3, { min => 10, median => 20, max => 40, n => 70 } ] ],
	'the runs of many clusters are combined, and a size with one run is left out');

done_testing();
