#!/usr/bin/perl
# client.pl NUMBER ADDRESS_FILE RECORD_FILE SECONDS: try to write to one host at that interval, whatever its role.
#
# Each acknowledged write appends "id host timeline sent acknowledged" to RECORD_FILE; see Soak/Verdict.pm.
# There is no statement timeout, so an acknowledgement that a frozen or isolated host sends late is recorded.
# After SIGUSR1 the client finishes its write and opens a new session.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use DBI;
use Soak::System qw(append_file now read_file timestamp);
use Time::HiRes qw(sleep);

my ($number, $address_file, $records, $interval) = @ARGV;
my $source = 'dbi:Pg:dbname=postgres user=soak sslmode=prefer connect_timeout=5 '
	. 'tcp_user_timeout=10000 keepalives_idle=3 keepalives_interval=1';
my $id = $number * 1_000_000_000;
my $last_error = '';
my $must_reconnect;

STDOUT->autoflush(1);
local $SIG{USR1} = sub { $must_reconnect = 1 };

sub report_error
{
	my ($error) = DBI->errstr =~ /(.*)/;

	print timestamp(), " $error\n" if $error ne $last_error;
	$last_error = $error;
	return sleep 0.4 + 2 * $interval;
}

# Returns when the connection is lost or is to be closed.
sub write_to
{
	my ($connection) = @_;

	until ($must_reconnect)
	{
		my $sent = now();
		my $row = $connection->selectrow_arrayref('SELECT write_row(' . ++$id . ')');

		if (!$row)
		{
			report_error();
			last unless $connection->ping;
		}
		elsif (defined $row->[0])
		{
			append_file($records, sprintf("%d host%d %d %.6f %.6f\n", $id, $number, $row->[0], $sent, now()));
			$last_error = '';
		}
		sleep($row && !defined $row->[0] ? 4 * $interval : $interval);
	}
	return;
}

while (1)
{
	$must_reconnect = 0;
	my $connection = DBI->connect("$source host=" . read_file($address_file), undef, undef, { AutoCommit => 1, PrintError => 0, RaiseError => 0 });

	$connection ? write_to($connection) : report_error();
}
