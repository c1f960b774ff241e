# The beginning, the checks and the end of a run, for controller.pl and life.pl.
package Soak::Run;

use strict;
use warnings;

use Exporter qw(import);
use Soak::Network;
use Soak::System qw(run);

our @EXPORT_OK = qw(check);

my ($passed, $failed) = (0, 0);

# Create the network and the mounts, which are private to the run.  Returns a directory that all hosts share.
sub begin
{
	my ($logs) = @_;

	die "run soak.pl instead\n" if $$ != 1;
	STDOUT->autoflush(1);

	# The hosts see the installation as if it had been made in /usr.
	run('mount', '-t', 'overlay', 'overlay', '-o', "lowerdir=$logs/install/usr:/usr", '/usr');
	run('mount', '-t', 'tmpfs', '-o', 'mode=755,size=16G', 'tmpfs', '/mnt');
	Soak::Network::create();
	return '/mnt';
}

sub check
{
	my ($what, @problems) = @_;

	@problems ? $failed++ : $passed++;
	print @problems ? 'not ok' : 'ok', " - $what\n", map { "    $_\n" } grep { defined } @problems[ 0 .. 9 ];
	return;
}

# Returns the exit code.  At the exit the kernel kills the other processes, which releases the mounts and loop devices.
sub end
{
	my ($logs, $cluster) = @_;

	$cluster->save_state if $failed && $cluster;
	print "the logs are kept in $logs\n" if $failed;
	print "$passed passed, $failed failed\n";
	return $failed ? 1 : 0;
}

1;
