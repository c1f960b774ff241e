# A command of patroni_ctl that root runs on a host, in the background.
package Soak::Life::Command;

use strict;
use warnings;

use POSIX qw(WNOHANG);
use Soak::Host;
use Soak::System qw(now read_file spawn);
use Time::HiRes qw(sleep);

my $count = 0;

sub start
{
	my ($class, $cluster, $host, @words) = @_;
	my $self = bless { cluster => $cluster, host => $host, text => "@words", began => now(), number => ++$count }, $class;

	$self->{log} = "$cluster->{logs}/command$count.log";
	$cluster->note("  [$count] $host->{name}: patroni_ctl @words");
	($self->{pid}) = spawn($self->{log}, $host->enter, 'patroni_ctl', '-c', $Soak::Host::CONFIG, @words);
	$host->{commands}{ $self->{pid} } = 1;
	return $self;
}

sub output { my ($self) = @_; return read_file($self->{log}); }

# Dies if the command has run for too long.
sub is_running
{
	my ($self) = @_;

	return 0 if defined $self->{status};
	if (waitpid($self->{pid}, WNOHANG) == 0)
	{
		return 1 if now() < $self->{began} + $self->{cluster}{patience};
		die "\"$self->{text}\" did not end within $self->{cluster}{patience} s: " . $self->summary . "\n";
	}
	$self->{status} = $?;
	delete $self->{host}{commands}{ $self->{pid} };
	return 0;
}

sub summary
{
	my ($self) = @_;
	my @lines = split /\n/, $self->output;

	return join(' ', grep { /^(?:Success|Error|Failed|Problem|DETAIL|HINT)/i } @lines) || $lines[-1] // '';
}

# Wait for the end.  Returns 'succeeded', 'failed' or, if its host lost power, 'interrupted'.
sub outcome
{
	my ($self) = @_;

	sleep 0.2 while $self->is_running;
	return $self->{outcome} if $self->{outcome};
	my $signal = $self->{status} & 127;

	die "\"$self->{text}\" ended with status $self->{status}: " . $self->summary . "\n" if $signal ? $signal != 9 : $self->{status} >> 8 > 1;

	# As in patronictl, the exit code is 0 if a member refuses a request.
	$self->{outcome} = $signal ? 'interrupted' : $self->{status} || $self->output =~ /^(?:Failed|Switchover failed)/m ? 'failed' : 'succeeded';
	$self->{cluster}->note("  [$self->{number}] $self->{outcome}: " . $self->summary);
	return $self->{outcome};
}

sub succeeded { my ($self) = @_; return $self->outcome eq 'succeeded'; }

1;
