# Hosts: Debian hosts with systemd on which the staged patroni_bgw is installed; see test/tools/hosts.sh.
# Host N has the address 10.0.0.N.  All are gone when the test ends.

package Hosts;

use strict;
use warnings;
use parent 'Fixture';

use Carp qw(croak);
use File::Temp ();
use IPC::Run ();
use PatroniCluster;
use Test::More;
use Time::HiRes qw(sleep);

my $tool = 'test/tools/hosts.sh';
my $psql = 'cd /; runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1';
my @all;

# The major version of the server in that directory, by default of the staged one.
sub major
{
	my ($bindir) = (@_, $ENV{PG_BINDIR});

	return ((PatroniCluster::run_command([ "$bindir/pg_config", '--version' ]))[1] =~ /(\d+)/)[0];
}

# Where the staged server's /usr is, if it is Debian's.
sub debian_stage { return $ENV{PG_BINDIR} =~ m{(.*)/usr/lib/postgresql/\d+/bin$} ? $1 : ''; }

# Why there can be no hosts on this machine; '' if there can.
sub obstacle
{
	return 'the server is not a Debian package' unless debian_stage() || $ENV{NEXT_BINDIR};
	return 'the libraries are built with sanitizers' if $ENV{SANITIZER_LIBRARIES};
	my ($status, $why) = PatroniCluster::run_command([ $tool, 'usable' ]);

	return $status == 0 ? '' : $why;
}

# The files of the packages that the programs need, below $image.
sub install
{
	my ($image) = @_;
	my $major = major();
	my $staged = debian_stage();
	my $programs = $ENV{PATRONI_CTL} =~ s{/[^/]*$}{}r;
	my ($status, undef, $err) = PatroniCluster::run_command([ 'sh', '-ec', <<"END_OF_TEXT" ]);
install -d $image/etc/patroni_bgw $image/usr/lib/systemd/system
install -D -t $image/usr/bin $programs/patroni_supervisor $programs/patroni_store $programs/patroni_ctl
if [ -n '$staged' ]; then
	install -D -t $image/usr/lib/postgresql/$major/lib $staged/usr/lib/postgresql/$major/lib/patroni_*.so
	install -D -m 644 -t $image/usr/share/postgresql/$major/extension $staged/usr/share/postgresql/$major/extension/patroni_bgw*
fi
for unit in systemd/*; do
	sed 's,\@BINDIR\@,/usr/bin,g; s,\@SYSCONFDIR\@,/etc/patroni_bgw,g; s,\@DOCDIR\@,/usr/share/doc/patroni-bgw,g' \$unit > $image/usr/lib/systemd/system/\${unit#*/}
done
END_OF_TEXT

	croak "could not install: $err" if $status != 0;
	return;
}

# Options, in seconds, that save CPU time: pause_s precedes each look of soon(), and interval_s is the first interval of a wait.
sub new
{
	my ($class, %option) = @_;
	my $self = bless { %option, directory => File::Temp::tempdir('hosts.XXXXXX', TMPDIR => 1), booted => {} }, $class;

	umask 022;
	install("$self->{directory}/image");
	$self->{input} = \*NETWORK;
	$self->{network} = IPC::Run::start([ $tool, 'serve', $self->{directory} ], '<pipe', $self->{input});
	push @all, $self;
	$self->wait_for('the network of the hosts exists', sub { -e "$self->{directory}/ready" });
	return $self;
}

sub tool
{
	my ($self, $verb, $host, $arguments, %option) = @_;

	return PatroniCluster::run_command([ $tool, $verb, $self->{directory}, "10.0.0.$host", @$arguments ], timeout => 300, %option);
}

sub boot
{
	my ($self, $host) = @_;
	my ($status, undef, $err) = $self->tool('boot', $host, []);

	croak "could not boot host $host: $err" if $status != 0;
	$self->{booted}{$host} = 1;
	$self->install_server($host, $ENV{PG_BINDIR}) unless debian_stage();
	return;
}

# Copy a staged server that has its location built in, and link its programs where Debian has them.
sub install_server
{
	my ($self, $host, $bindir) = @_;
	my $prefix = $bindir =~ s{/bin$}{}r;
	my $links = '/usr/lib/postgresql/' . major($bindir) . '/bin';

	return if -e $self->path($host, $prefix);
	$self->on($host, "mkdir -p $prefix $links");
	system('cp', '-a', "$prefix/.", $self->path($host, $prefix)) == 0 or croak "could not copy $prefix";
	return $self->on($host, "ln -sf $bindir/* $links && ln -sT \$($bindir/pg_config --pkglibdir) $links/../lib");
}

# Install the server to upgrade to, and a pgBackRest that knows it.
sub install_next
{
	my ($self, $host) = @_;
	my $tools = $ENV{NEXT_BINDIR} =~ s{/pg/.*}{/bin}r;

	$self->install_server($host, $ENV{NEXT_BINDIR});
	return if -e $self->path($host, '/var/lib/tools');
	$self->on($host, 'mkdir /var/lib/tools');
	system('cp', '-a', "$tools/root", "$tools/pgbackrest", $self->path($host, '/var/lib/tools')) == 0 or croak 'could not copy pgBackRest';
	return $self->on($host, 'install /dev/stdin /usr/bin/pgbackrest.new && mv /usr/bin/pgbackrest.new /usr/bin/pgbackrest',
		input => qq{#!/bin/sh\nexec /var/lib/tools/pgbackrest "\$@"\n});
}

sub power_off
{
	my ($self, $host) = @_;

	$self->tool('power-off', $host, []);
	delete $self->{booted}{$host};
	return;
}

# Power a host off, and boot its disk as host $to.
sub change_address
{
	my ($self, $from, $to) = @_;
	my ($old, $new) = map { $self->path($_, '') =~ s{/root$}{}r } $from, $to;

	$self->power_off($from);
	rename $old, $new or croak "could not rename $old: $!";
	return $self->boot($to);
}

# Power a host off for good.  The next one with its address is new.
sub discard
{
	my ($self, $host) = @_;

	$self->power_off($host);
	my ($status, undef, $err) = $self->tool('erase', $host, []);

	croak "could not erase host $host: $err" if $status != 0;
	return;
}

# Run a shell command as root; (exit status, stdout, stderr).  Option: input.
sub try_on
{
	my ($self, $host, $command, %option) = @_;

	return $self->tool('run', $host, [$command], %option);
}

# The same for a command that must succeed; its standard output.
sub on
{
	my ($self, $host, $command, %option) = @_;
	my ($status, $out, $err) = $self->try_on($host, $command, %option);

	$self->give_up("exit code $status of \"$command\" on host $host:\n$out\n$err") if $status != 0;
	return $out;
}

# on(), try_on() and run_on() for a statement, as the user postgres.  Option: database.
sub psql_command { my ($sql, %option) = @_; return (join(' ', $psql, $option{database} // ()), input => $sql); }
sub sql { my ($self, $host, @statement) = @_; return $self->on($host, psql_command(@statement)); }
sub try_sql { my ($self, $host, @statement) = @_; return $self->try_on($host, psql_command(@statement)); }
sub run_sql { my ($self, $host, @statement) = @_; return $self->run_on($host, psql_command(@statement)); }

# Change the dynamic configuration of host 1's cluster.  Each pair is KEY=VALUE.
sub configure { my ($self, @pairs) = @_; return $self->on(1, join ' -s ', 'patroni_ctl edit-config --force', @pairs); }

# Run a "proxy add" command on $host, and the script that it prints on $proxy.  Returns the command's messages.
sub add_proxy
{
	my ($self, $host, $command, $proxy) = @_;
	my ($status, $script, $messages) = $self->try_on($host, $command);

	$self->give_up("$command: $messages") if $status != 0;
	$self->on($proxy, 'sh', input => $script);
	return $messages;
}

# The process that holds the hosts' bridge and disks.
sub network_pid { my ($self) = @_; return PatroniCluster::slurp("$self->{directory}/ready") + 0; }

# Run a shell command in the network namespace of the bridge.  Option: input.
sub on_network
{
	my ($self, $command, %option) = @_;
	my ($status, $out, $err) = PatroniCluster::run_command([ qw(nsenter --net --target), $self->network_pid, 'sh', '-c', $command ], %option);

	croak "exit code $status of \"$command\": $err" if $status != 0;
	return $out;
}

# The path by which this process can open a host's file outside /usr, /etc and /run.
sub path
{
	my ($self, $host, $file) = @_;

	return '/proc/' . $self->network_pid . "/root$self->{directory}/disks/10.0.0.$host/root$file";
}

# As scp by root does: the copies keep their modes, and belong to root.
sub copy
{
	my ($self, $from, $files, $to, $directory) = @_;
	my ($parent, $names) = $files =~ m{(.*)/(.*)};

	$self->on($to, "base64 -d | tar -x --no-same-owner -C $directory", input => $self->on($from, "cd $parent && tar -c $names | base64"));
	return;
}

# Change a file.  $change edits $_, and must change something.
sub edit
{
	my ($self, $host, $file, $change) = @_;
	my $before = $self->on($host, "cat $file") . "\n";
	local $_ = $before;

	$change->();
	croak "nothing was changed in $file" if $_ eq $before;
	$self->on($host, "cat > $file", input => "$_");
	return;
}

# Poll until $check returns true, and return that.  It may put what it has seen into its argument, for the error.
sub wait_for
{
	my ($self, $what, $check) = @_;
	my $end = time + $PatroniCluster::default_timeout;    ## no critic (ProhibitPackageVars)
	my ($seen, $result) = ('');
	my $interval = $self->{interval_s} // 0.2;    # it grows, because each poll starts several programs

	until ($result = $check->(\$seen))
	{
		$self->give_up("not in time: $what\n$seen") if time > $end;
		sleep $interval;
		$interval *= 1.2 if $interval < 2;
	}
	return $result;
}

sub show_logs
{
	my ($self) = @_;

	diag("--- host $_\n" . ($self->try_on($_, 'journalctl -n 40 -o cat'))[1]) for sort keys %{ $self->{booted} };
	return;
}

# Show the end of each journal, and die.
sub give_up
{
	my ($self, $why) = @_;

	$self->show_logs;
	croak $why;
}

END
{
	local $? = 0;
	for my $self (@all)
	{
		close $self->{input};
		$self->{network}->finish;
	}
}

1;
