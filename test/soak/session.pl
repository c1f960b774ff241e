#!/usr/bin/perl
# session.pl LOGS NUMBER KIND ROUTE STRING: one session of the application, which is "idle", "reading" or "writing".
#
# Any error is a loss in LOGS/journal, and is followed by a new session.  When the contents of LOGS/probe change, the
# next successful statement is recorded too; an idle session sends no other.  Acknowledged writes are appended to
# LOGS/host5.records.  See Soak/Application/Judge.pm and Soak/Verdict.pm for the formats.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use DBI;
use Soak::System qw(append_file now read_file timestamp);
use Time::HiRes qw(sleep);

my ($logs, $number, $kind, $route, $string) = @ARGV;
my $id = $number * 1_000_000_000;
my ($answered, $last_error) = ('', '');

# More than the socket buffers hold while a paused PgBouncer does not read.
my $payload = $route eq 'pgbouncer' ? 'x' x 300_000 : '';

STDOUT->autoflush(1);

sub record { my ($outcome, $text) = @_; return append_file("$logs/journal", sprintf "%.3f\t%s\t%s\t%s\n", now(), "$kind $route", $outcome, $text); }

sub report_error
{
	my $error = $DBI::state . ' ' . ($DBI::errstr =~ s/\s+/ /gr);

	print timestamp(), " $kind $route: $error\n" if $error ne $last_error;
	return $last_error = $error;
}

sub write_order
{
	my ($connection) = @_;
	my $sent = now();
	my $row = $connection->selectrow_arrayref('SELECT public.place_order(' . ++$id . ", '$payload')") or return;

	append_file("$logs/host5.records", sprintf("%d %s %.6f %.6f\n", $id, $row->[0], $sent, now()));
	return $row;
}

# Returns after an error, or to leave a standby that has been promoted.
sub work
{
	my ($connection) = @_;

	while (1)
	{
		my $probe = read_file("$logs/probe");
		my $is_probe = $probe ne $answered;

		sleep 0.5 if $kind ne 'reading';
		next if $kind eq 'idle' && !$is_probe;
		my $row = $kind eq 'writing' ? write_order($connection)
			: $connection->selectrow_arrayref('SELECT pg_is_in_recovery()' . ($kind eq 'reading' ? ', pg_sleep(1)' : ''));

		return record('lost', report_error()) unless $row;
		next unless $is_probe;
		last if $route eq 'standby' && !$row->[0];
		record('ok', '');
		($answered, $last_error) = ($probe, '');
	}
	return;
}

while (1)
{
	my $connection = DBI->connect("dbi:Pg:$string", undef, undef, { AutoCommit => 1, PrintError => 0, PrintWarn => 0, RaiseError => 0 });
	my $row = $connection && $connection->selectrow_arrayref('SELECT pg_is_in_recovery()');

	# The read port can fall back to the primary.
	work($connection) if $row && ($route ne 'standby' || $row->[0]);
	report_error() unless $row;
	undef $connection;
	sleep 1.5;
}
