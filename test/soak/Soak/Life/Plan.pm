# What a seed determines in the life of a cluster: the layout and the steps.
package Soak::Life::Plan;

use strict;
use warnings;

use List::Util qw(pairs shuffle);

my @LAYOUT = (
	data => [qw(default debian volume)],
	wal => [qw(inside volume)],
	tablespace => [qw(none directory mount)],
	difference => [qw(none checksums path wal)],
	backups => [qw(plain encrypted)],
);

# An entry that is repeated is drawn more often.
my %CHOICES = (
	operations => [qw(backup verify damage loss copy staging restore restore upgrade upgrade back back finish rotation node switchover)],
	disturbances => [qw(none power overlap)],
);
for my $pair (pairs @LAYOUT)
{
	push @{ $CHOICES{layout} }, map { "$pair->[0]=$_" } @{ $pair->[1] };
}

# A step has at most one of these, because the expected rows would depend on their order.
my @EXCLUSIVE = qw(restore upgrade back finish);
my @OVERLAPPING = qw(backup copy rotation node switchover resume rolling reinit);

sub choices { my ($option) = @_; return @{ $CHOICES{$option} }; }
sub pick { my ($random, @choices) = @_; return $choices[ $random * @choices ]; }

# $overrides is a list such as "data=debian,wal=volume".
sub layout
{
	my ($seed, $overrides) = @_;

	srand $seed;
	return { (map { $_->[0] => pick(rand, @{ $_->[1] }) } pairs @LAYOUT), split /[,=]/, $overrides };
}

sub draw { my ($kind) = @_; return { kind => $kind, map { $_ => rand } qw(host target variant coin) }; }

# At least $count steps, each { operation, disturbance, other }.  These have a kind, and random numbers in [0, 1).
# "other" is the operation that overlaps.  Operations are drawn without replacement.
sub steps
{
	my ($seed, $count, $operations, $disturbances) = @_;
	my @steps;

	srand $seed;
	while (@steps < $count)
	{
		for my $kind (shuffle @$operations)
		{
			my @others = grep { $_ ne $kind } @OVERLAPPING, grep({ $_ eq $kind } @EXCLUSIVE) ? () : qw(restore upgrade);

			push @steps, { operation => draw($kind), disturbance => draw(pick(rand, @$disturbances)), other => draw(pick(rand, @others)) };
		}
	}
	return @steps;
}

1;
