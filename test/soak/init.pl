#!/usr/bin/perl
# init.pl READY_FILE LOG_PREFIX HOME DEVICE [MOUNT_POINT DEVICE]...: the first process of a host of the soak test.
#
# Mounts the host's file systems and creates READY_FILE.  Then it runs the installed systemd units that are listed in the
# file HOME/units, and restarts them as systemd.service(5) specifies for their Restart, RestartSec and
# RestartPreventExitStatus settings.  KillMode=mixed needs nothing here: etcd exits with its parent.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use POSIX qw(:signal_h :sys_wait_h);
use Soak::System qw(now read_file run spawn timestamp write_file);
use Time::HiRes qw(sleep);

my ($ready, $log_prefix, $home, $device, %volumes) = @ARGV;

STDOUT->autoflush(1);

sub read_unit
{
	my ($name, $instance) = @_;
	my %unit = read_file("/usr/local/lib/systemd/system/patroni_$name\@.service") =~ /^(\w+)=(.*)$/mg;

	die "unit $name: only Restart=on-failure is supported\n" if ($unit{Restart} // '') ne 'on-failure';
	$unit{ExecStart} =~ s{\S+/%i\.yml}{$home/$instance.yml};
	return { %unit, name => $instance eq 'main' ? $name : "$instance-$name", start_at => 0 };
}

sub start
{
	my ($unit) = @_;

	($unit->{pid}) = spawn("$log_prefix-$unit->{name}.log", qw(setsid setpriv --init-groups), "--reuid=$unit->{User}",
		"--regid=$unit->{Group}", 'env', "HOME=$home", split ' ', $unit->{ExecStart});
	delete $unit->{start_at};
	print timestamp(), " started $unit->{name}\n";
	return;
}

sub handle_exit
{
	my ($unit, $status) = @_;
	my ($signal, $code) = ($status & 127, $status >> 8);
	my @final = $signal ? (SIGHUP, SIGINT, SIGTERM, SIGPIPE) : (0, split ' ', $unit->{RestartPreventExitStatus} // '');
	my $is_final = grep { $_ == ($signal || $code) } @final;

	print timestamp(), " $unit->{name} ", $signal ? "was terminated by signal $signal" : "exited with code $code",
		$is_final ? " and is not restarted\n" : "\n";
	$unit->{pid} = 0;
	$unit->{start_at} = now() + $unit->{RestartSec} unless $is_final;
	return;
}

run('mount', '-t', 'ext4', '-o', 'discard', $device, $home);
run('mount', '-t', 'ext4', '-o', 'discard,X-mount.mkdir', $volumes{$_}, $_) for sort keys %volumes;

# Each host has its own copy of these, so that Debian's commands never see the clusters of the machine.
for my $directory (grep { -d } qw(/etc/postgresql /var/log/postgresql /var/lib/patroni_bgw))
{
	run('install', '-d', '-o', 'postgres', '-g', 'postgres', "$home/root$directory");
	run('mount', '--bind', "$home/root$directory", $directory);
}
run('mount', '-t', 'tmpfs', 'tmpfs', $_) for '/dev/shm', '/run';
run('install', '-d', '-o', 'postgres', '-g', 'postgres', $home, "$home/volume/cold", '/run/postgresql');
chdir '/' or die "could not change to /: $!\n";
print timestamp(), " booted from $device\n";
write_file($ready, '');
defined readline STDIN or exit 1;    # the network is up

my (@units, %is_known);

while (1)
{
	push @units, map { read_unit(split /@/) } grep { !$is_known{$_}++ } split ' ', read_file("$home/units");
	start($_) for grep { defined $_->{start_at} && $_->{start_at} <= now() } @units;
	sleep 0.25;
	while ((my $pid = waitpid(-1, WNOHANG)) > 0)
	{
		my $status = $?;

		handle_exit($_, $status) for grep { $_->{pid} == $pid } @units;
	}
}
