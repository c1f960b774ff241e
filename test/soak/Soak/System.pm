# Files, processes and clocks for the other modules of the soak test.  All functions die on errors.
package Soak::System;

use strict;
use warnings;

use Exporter qw(import);
use POSIX qw(_exit strftime);
use Time::HiRes qw(CLOCK_MONOTONIC clock_gettime sleep time);

our @EXPORT_OK = qw(now timestamp read_file write_file append_file spawn try_run run wait_until children_of);

# Seconds on a clock that all hosts and clients share.
sub now { return clock_gettime(CLOCK_MONOTONIC); }

# The time of day in UTC, as in the hosts' logs.
sub timestamp
{
	my $time = time;

	return strftime('%H:%M:%S', gmtime $time) . sprintf('.%03d', 1000 * ($time - int $time));
}

# The contents of a file, or '' if it cannot be opened: most files read here belong to processes that may have exited.
sub read_file
{
	my ($path) = @_;

	open(my $file, '<', $path) or return '';
	my $text = do { local $/ = undef; <$file> };
	close $file;
	return $text // '';
}

sub store_file
{
	my ($mode, $path, $text) = @_;

	open(my $file, $mode, $path) or die "could not open $path: $!\n";
	print {$file} $text;
	close $file or die "could not write $path: $!\n";
	return;
}

sub write_file { my ($path, $text) = @_; return store_file('>', $path, $text); }
sub append_file { my ($path, $text) = @_; return store_file('>>', $path, $text); }

# Start a command whose output is appended to $log.  Returns its PID and a pipe to its standard input.
sub spawn
{
	my ($log, @command) = @_;

	pipe(my $reader, my $writer) or die "could not create a pipe: $!\n";
	my $pid = fork // die "could not fork: $!\n";
	if ($pid == 0)
	{
		open(STDIN, '<&', $reader) && open(STDOUT, '>>', $log) && open(STDERR, '>&', \*STDOUT) && exec { $command[0] } @command;
		print {*STDERR} "could not run $command[0]: $!\n";
		_exit(127);
	}
	$writer->autoflush(1);
	return ($pid, $writer);
}

# Run a command.  Returns whether it succeeded, and its output and error messages without the last newline.
sub try_run
{
	my (@command) = @_;

	open(my $pipe, '-|', 'sh', '-c', 'exec "$@" 2>&1 < /dev/null', 'sh', @command) or die "could not run $command[0]: $!\n";
	my $output = do { local $/ = undef; <$pipe> } // '';
	my $ok = close $pipe;
	chomp $output;
	return ($ok, $output);
}

# Run a command that must succeed.  Returns its output.
sub run
{
	my (@command) = @_;
	my ($ok, $output) = try_run(@command);

	die "command failed: @command\n$output\n" unless $ok;
	return $output;
}

# Wait up to a minute for a step of the test itself.  Returns the first true value of $condition.
sub wait_until
{
	my ($what, $condition) = @_;
	my $deadline = now() + 60;

	while (now() < $deadline)
	{
		my $value = $condition->();

		return $value if $value;
		sleep 0.05;
	}
	die "timed out waiting until $what\n";
}

sub children_of
{
	my ($parent) = @_;

	return grep { read_file("/proc/$_/stat") =~ /.*\) \S $parent /s } map { m{(\d+)$} } glob '/proc/[0-9]*';
}

1;
