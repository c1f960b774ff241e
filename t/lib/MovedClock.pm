# The wall clock of some processes, which a test can set: test/tools/moved_clock.c.

package MovedClock;

use strict;
use warnings;

use PatroniCluster;
use TestTools;

sub new
{
	my ($class, $cluster, $name) = @_;
	my $self = bless { LD_PRELOAD => "$cluster->{base}/moved_clock.so", MOVED_CLOCK => "$cluster->{base}/$name.clock" }, $class;

	chmod 0755, build_tool($self->{LD_PRELOAD}, 'test/tools/moved_clock.c') unless -e $self->{LD_PRELOAD};
	PatroniCluster::spew($self->{MOVED_CLOCK}, pack 'q', 0);
	return $self;
}

# For the start of a node, and as the first words of a command.
sub environment { my ($self) = @_; return {%$self}; }
sub words { my ($self) = @_; return 'env', map { "$_=$self->{$_}" } keys %$self; }

# So many seconds ahead of the true time.
sub set
{
	my ($self, $seconds) = @_;

	open(my $file, '+<', $self->{MOVED_CLOCK}) or die "$self->{MOVED_CLOCK}: $!";
	syswrite $file, pack 'q', $seconds;
}

1;
