# A host: network, mount, PID and IPC namespaces that last from one boot to the next power loss, and its disks.
# Its first process is init.pl.
package Soak::Host;

use strict;
use warnings;

use FindBin;
use HTTP::Tiny;
use JSON::PP qw(decode_json);
use POSIX qw(WNOHANG);
use Soak::Disk;
use Soak::Network;
use Soak::System qw(append_file children_of read_file run spawn timestamp try_run wait_until write_file);

# Where the disk is mounted.  It holds the data directory, etcd's data and the configuration file.
our $HOME = '/var/lib/postgresql';
our $CONFIG = "$HOME/main.yml";
our $WITNESS = "$HOME/witness.yml";

# Where the second disk is mounted.  Its directory "cold" is the tablespace of schema.sql.
our $VOLUME = "$HOME/volume";

# $directory is for disk images and sockets, $logs for logs.  %place is from Soak::Topology;
# its optional "mounts" lists the mount points of further disks.
sub new
{
	my ($class, $number, $directory, $logs, %place) = @_;

	return bless {
		site => '',
		%place,
		number => $number,
		address_file => "$directory/address$number",
		name => "host$number",
		address => Soak::Network::address_of($number),
		disk => Soak::Disk->new("$directory/disk$number"),
		volume => Soak::Disk->new("$directory/volume$number"),
		further => { map { $_ => Soak::Disk->new("$directory/disk$number" . tr{/}{-}r) } @{ $place{mounts} // [] } },
		directory => $directory,
		logs => $logs,
	}, $class;
}

# Prefixes for a command that is to run on the host, as root or as postgres.
sub enter { my ($self) = @_; return ('nsenter', '--target', $self->{init}, qw(--net --mount --pid --ipc --)); }

sub as_postgres
{
	my ($self, $timeout) = @_;

	return ($self->enter, qw(setpriv --reuid=postgres --regid=postgres --init-groups timeout -s KILL), $timeout);
}

# The disks other than the first, by mount point.
sub volumes { my ($self) = @_; return { $VOLUME => $self->{volume}, %{ $self->{further} } }; }
sub disks { my ($self) = @_; return ($self->{disk}, values %{ $self->volumes }); }
sub flush { my ($self) = @_; return run('sync', '-f', map { $self->path($_) } $HOME, keys %{ $self->volumes }); }

sub is_member { my ($self) = @_; return defined $self->{group}; }

# The path by which the test reaches a file of the host.
sub path { my ($self, $path) = @_; return "/proc/$self->{init}/root$path"; }

# These return whether the command succeeded, and its output.
sub sql
{
	my ($self, $query, $timeout) = @_;

	return try_run($self->as_postgres($timeout // 10), "$ENV{PG_BINDIR}/psql", qw(-XAtq -v ON_ERROR_STOP=1 -h),
		$self->{sockets} // '/var/run/postgresql', '-c', $query);
}

sub patroni_ctl
{
	my ($self, @arguments) = @_;

	return try_run($self->as_postgres(30), 'patroni_ctl', '-c', $CONFIG, @arguments);
}

# The same for a command that must succeed, and may take long.
sub command
{
	my ($self, @arguments) = @_;

	return run($self->as_postgres(400), 'patroni_ctl', '-c', $CONFIG, @arguments);
}

# The rows of "backup list" or "copy list".
sub list
{
	my ($self, $subject) = @_;

	return @{ decode_json($self->command($subject, qw(list -f json))) };
}

# Whether a load balancer would send clients to the host; $route is a health check such as "primary".
sub rest_says
{
	my ($self, $route) = @_;

	return HTTP::Tiny->new(timeout => 2)->get("http://$self->{address}:8008/$route")->{status} == 200;
}

sub note
{
	my ($self, $text) = @_;

	append_file("$self->{logs}/$self->{name}-$_.log", timestamp() . " soak: $text\n") for qw(supervisor store);
	return;
}

sub power_on
{
	my ($self) = @_;
	my $ready = "$self->{directory}/ready$self->{number}";
	my $log = "$self->{logs}/$self->{name}-init.log";

	unlink $ready;
	write_file($self->{address_file}, $self->{address});
	@{$self}{qw(pid input)} = spawn($log, qw(unshare --net --mount --ipc --pid --fork --kill-child --mount-proc),
		$^X, "$FindBin::RealBin/init.pl", $ready, "$self->{logs}/$self->{name}", $HOME, $self->{disk}{device},
		map { $_ => $self->volumes->{$_}{device} } keys %{ $self->volumes });
	wait_until("$self->{name} has booted (see $log)", sub { -e $ready });
	($self->{init}) = children_of($self->{pid});
	Soak::Network::plug($self);
	print { $self->{input} } "start\n" or die "could not start the services of $self->{name}: $!\n";
	return;
}

# Start units such as "store@main" now and at every boot.
sub enable
{
	my ($self, @units) = @_;

	append_file($self->path("$HOME/units"), "@units\n");
	return $self->flush;
}

# Become a new machine with empty disks, and with the address of that host number if one is given.
sub replace
{
	my ($self, $number) = @_;

	$self->power_off;
	unlink map { @{$_}{qw(image snapshot)} } $self->disks;
	$_ = Soak::Disk->new($_->{image}) for @{$self}{qw(disk volume)}, values %{ $self->{further} };
	$self->{address} = Soak::Network::address_of($number) if defined $number;
	return $self->power_on;
}

# The PIDs, in the test's namespace, of the host's processes whose command line matches $pattern.
sub processes
{
	my ($self, $pattern) = @_;
	my $namespace = readlink "/proc/$self->{init}/ns/pid" // die "the init process of $self->{name} has exited\n";

	return grep { (readlink("/proc/$_/ns/pid") // '') eq $namespace && (!$pattern || read_file("/proc/$_/cmdline") =~ $pattern) }
		map { m{(\d+)$} } glob '/proc/[0-9]*';
}

# Stop all processes, including those that are forked meanwhile.
sub freeze
{
	my ($self) = @_;

	return wait_until("$self->{name} is frozen", sub {
		my @running = grep { read_file("/proc/$_/stat") =~ /.*\) ([A-Za-z]) /s && $1 !~ /[TZ]/ } $self->processes;
		my $changed = grep { !$self->{frozen}{$_}++ } @running;

		# A process that waits for the child of its vfork() remains in state D.
		kill 'STOP', @running;
		return !$changed;
	});
}

sub thaw
{
	my ($self) = @_;

	delete $self->{frozen};
	kill 'CONT', $self->processes;
	return;
}

# The other hosts see no connection being closed; unflushed writes and shared memory are lost.
sub power_off
{
	my ($self) = @_;

	$self->freeze;
	Soak::Network::unplug($self);
	$self->volumes->{$_}->cut_power($self->path($_)) for reverse sort keys %{ $self->volumes };
	$self->{disk}->cut_power($self->path($HOME));
	kill 'KILL', $self->{init};

	# nsenter stops when its command is stopped, and the PID namespace lasts until it has collected that command.
	wait_until("$self->{name} is off", sub { kill 'CONT', keys %{ $self->{commands} }; waitpid $self->{pid}, WNOHANG });
	delete @{$self}{qw(init pid input frozen)};
	$_->wait_until_unmounted for $self->disks;
	return;
}

# Like the snapshot of a virtual machine, this pauses the host while it is taken.
sub take_snapshot
{
	my ($self) = @_;

	$self->freeze;
	$self->{disk}->take_snapshot($self->path($HOME));
	$self->{volume}->take_snapshot($self->path($VOLUME));
	$self->{snapshot_time} = timestamp();
	return $self->thaw;
}

1;
