# BenchTargets: the project's performance targets, computed from the medians of the results.

package BenchTargets;

use strict;
use warnings;

# What is compared, "PRODUCT SCENARIO METRIC" once or twice with an operator between, and the limit.
my @targets = (
	[ 'switchover, as a multiple of the floor', 'ours-setup switchover gap_ms / floor switchover gap_ms', most => 1.2 ],
	[ 'Patroni\'s switchover, as a multiple of ours', 'patroni switchover gap_ms / ours-setup switchover gap_ms', least => 7 ],
	[ 'switchover through HAProxy, additional ms', 'ours-setup switchover gap_haproxy_ms - ours-setup switchover gap_ms', most => 20 ],
	[ 'switchover through PgBouncer, additional ms', 'ours-setup switchover gap_pgbouncer_ms - ours-setup switchover gap_ms', most => 20 ],
	[ 'large switchover, as a multiple of the small one', 'ours-large switchover gap_ms / ours-setup switchover gap_ms', most => 2 ],
	[ 'killed postmaster, as a multiple of the floor', 'ours-setup postmaster gap_ms / floor postmaster gap_ms', most => 1.5 ],
	[ 'the same, large', 'ours-large postmaster gap_ms / floor-large postmaster gap_ms', most => 1.5 ],
	[ 'large rejoin with `pg_rewind`, as a share of Patroni\'s time', 'ours-large postmaster rewound_ms / patroni-large postmaster rewound_ms', most => 0.2 ],
	[ 'the same, MB received', 'ours-large postmaster rewound_mb', most => 100 ],
	[ 'throughput, as a share of plain streaming replication', 'ours fence ratio_both', least => 0.98 ],
	[ 'idle CPU, as a multiple of Patroni\'s', 'ours-30 idle agent_cpu_percent / patroni-30 idle agent_cpu_percent', most => 1 ],
	[ 'idle DCS requests, as a multiple of Patroni\'s', 'ours-30 idle requests_per_minute / patroni-30 idle requests_per_minute', most => 1 ],
);

sub needs
{
	my ($product, $scenario) = @_;

	return scalar grep { index(" $_->[1]", " $product $scenario ") >= 0 } @targets;
}

# undef if it was not measured.
sub median
{
	my ($results, $product, $scenario, $metric) = @_;
	my $value = $results->{products};

	$value &&= $value->{$_} for $product, 'scenarios', $scenario, 'summary', $metric, 'median';
	return $value;
}

sub evaluate
{
	my ($results, $formula) = @_;
	my @words = split / /, $formula;
	my $first = median($results, splice @words, 0, 3) // return;
	my $operator = shift @words // return $first;
	my $other = median($results, @words) or return;

	return $operator eq '/' ? $first / $other : $first - $other;
}

# As a Markdown table.
sub table
{
	my ($results) = @_;
	my $text = "| | target | measured | met |\n|---|--:|--:|---|\n";

	for (@targets)
	{
		my ($title, $formula, $side, $limit) = @$_;
		my $value = evaluate($results, $formula);

		$text .= "| $title | at $side $limit | " . (!defined $value ? 'not measured |'
			: sprintf(abs $value < 100 ? '%.3g | %s' : '%.0f | %s', $value,
				($side eq 'most' ? $value <= $limit : $value >= $limit) ? 'yes' : '**no**')) . " |\n";
	}
	return $text;
}

1;
