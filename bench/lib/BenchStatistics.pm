# BenchStatistics: the median, and how well it is known.

package BenchStatistics;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(median median_interval);

sub median
{
	my (@values) = @_;
	my @sorted = sort { $a <=> $b } @values;

	return ($sorted[ $#sorted / 2 ] + $sorted[ @sorted / 2 ]) / 2;
}

# The two values between which the true median lies with a confidence of at least 95%, whatever the
# distribution (the sign test).  Nothing for fewer than six values.
sub median_interval
{
	my (@values) = @_;
	my @sorted = sort { $a <=> $b } @values;
	my ($n_outside, $probability, $tail) = (0, 0.5**@sorted, 0);

	while (($tail += $probability) <= 0.025)
	{
		$probability *= (@sorted - $n_outside) / ($n_outside + 1);
		$n_outside++;
	}
	return $n_outside ? @sorted[ $n_outside - 1, -$n_outside ] : ();
}

1;
