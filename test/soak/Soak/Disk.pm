# The disk of a host: ext4 in a sparse image file, on a loop device.
#
# The device is attached with LO_FLAGS_AUTOCLEAR (see loop(4)), so the kernel detaches it when
# the test exits, even if the test is killed.
package Soak::Disk;

use strict;
use warnings;

use Fcntl qw(O_EXCL O_RDONLY O_RDWR);
use Soak::System qw(run try_run wait_until);

# From <linux/loop.h> and <linux/ext4.h>.
my $LOOP_CTL_GET_FREE = 0x4C82;
my $LOOP_CONFIGURE = 0x4C0A;
my $LO_FLAGS_AUTOCLEAR = 4;
my $EXT4_IOC_SHUTDOWN = 0x8004587D;
my $EXT4_GOING_FLAGS_NOLOGFLUSH = 2;

sub new
{
	my ($class, $image) = @_;
	my $self = bless { image => $image, snapshot => "$image.snapshot" }, $class;

	# Without lazy initialization nothing writes to the image while a snapshot is taken.
	run('mkfs.ext4', '-q', '-b', 4096, '-m', 0, '-N', 20000, '-J', 'size=16', '-E', 'lazy_itable_init=0', $image, '2500M');
	$self->attach;
	return $self;
}

# Attach the image to a free loop device.  The previous device is released afterwards, so the device number changes.
sub attach
{
	my ($self) = @_;

	sysopen(my $control, '/dev/loop-control', O_RDWR) or die "could not open /dev/loop-control: $!\n";
	sysopen(my $image, $self->{image}, O_RDWR) or die "could not open $self->{image}: $!\n";
	return wait_until('a loop device is free', sub {
		my $number = ioctl($control, $LOOP_CTL_GET_FREE, 0) or die "could not find a loop device: $!\n";
		my $device = '/dev/loop' . ($number + 0);
		my $loop_config = pack('L @60 L @304', fileno $image, $LO_FLAGS_AUTOCLEAR);

		sysopen(my $loop, $device, O_RDWR) or return 0;
		if (!ioctl($loop, $LOOP_CONFIGURE, $loop_config))
		{
			return 0 if $!{EBUSY};    # another process took it first
			die "could not attach $device: $!\n";
		}
		@{$self}{qw(device loop)} = ($device, $loop);
		return 1;
	});
}

# Stop all writes to the file system mounted at $mount.  Data and journal entries that were not flushed are lost.
sub cut_power
{
	my ($self, $mount) = @_;
	my $flags = pack('L', $EXT4_GOING_FLAGS_NOLOGFLUSH);

	sysopen(my $directory, $mount, O_RDONLY) or die "could not open $mount: $!\n";
	ioctl($directory, $EXT4_IOC_SHUTDOWN, $flags) or die "could not shut down $mount: $!\n";
	return;
}

# The kernel unmounts the file system some time after the last process of its host has exited.
sub wait_until_unmounted
{
	my ($self) = @_;

	return wait_until("$self->{device} is unmounted", sub { sysopen(my $device, $self->{device}, O_RDONLY | O_EXCL) });
}

# Allocate all free space.  The blocks are never written, so they take no memory.
sub fill
{
	my ($self, $mount) = @_;

	-d "$mount/filler" or mkdir "$mount/filler" or die "could not create $mount/filler: $!\n";
	for my $size (qw(3G 1M 4K))
	{
		1 while (try_run('fallocate', '-l', $size, "$mount/filler/" . $self->{fillers}++))[0];
	}
	my $free = run('stat', '-f', '-c', '%a', $mount);
	die "$mount still has $free free blocks\n" if $free > 25000;    # a checkpoint may have removed WAL since
	return;
}

sub free_mb
{
	my ($self, $mount) = @_;

	return int(run('stat', '-f', '-c', '%a', $mount) / 256);
}

# Like fill(), but leave that much space.
sub leave_free
{
	my ($self, $mount, $mb) = @_;
	my $excess = $self->free_mb($mount) - $mb;

	mkdir "$mount/filler" or die "could not create $mount/filler: $!\n";
	run('fallocate', '-l', "${excess}M", "$mount/filler/ballast") if $excess > 0;
	return;
}

# The directory is flushed, because the files would otherwise return after a power loss.
sub make_room
{
	my ($self, $mount) = @_;

	run('rm', '-r', "$mount/filler");
	return run('sync', $mount);
}

# Replace the snapshot.  The host's processes must be stopped.
sub take_snapshot
{
	my ($self, $mount) = @_;

	run('sync', '-f', $mount);
	return run('cp', '--sparse=always', $self->{image}, $self->{snapshot});
}

# The host must be off.
sub restore_snapshot
{
	my ($self) = @_;

	close delete $self->{loop};
	run('cp', '--sparse=always', '--remove-destination', $self->{snapshot}, $self->{image});
	return $self->attach;
}

1;
