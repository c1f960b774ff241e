# PollSession: the database connections of one wait.
#
# A wait repeats its query many times, and starting psql and a backend for each costs more than
# the query.  A session keeps one connection for each server, role and database until it is
# destroyed, so no connection outlives the wait that opened it.

package PollSession;

use strict;
use warnings;

use DBD::Pg qw(:async);
use DBI;
use IO::Select;
use Time::HiRes qw(time);

# The exit codes of psql, and what PatroniCluster::run_command() returns after a timeout.
use constant { NO_CONNECTION => 2, QUERY_FAILED => 3, TIMED_OUT => -1 };

sub new { my ($class) = @_; return bless {}, $class; }

# Whether the text is a single query, for which psql would do nothing but print the rows.
# DBD::Pg's connect() would replace the double quotes in a connection string.
sub accepts
{
	my ($conninfo, $sql) = @_;

	return $conninfo !~ /"/ && $sql =~ /\A\s*(?:SELECT|SHOW)\b[^;\\]*;?\s*\z/;
}

sub connection
{
	my ($self, $conninfo, $connect_timeout) = @_;
	my $kept = $self->{$conninfo};

	# an idle connection is readable when the server has closed it
	return $kept if $kept && !IO::Select->new($kept->{pg_socket})->can_read(0);
	return $self->{$conninfo} = DBI->connect("dbi:Pg:$conninfo connect_timeout=$connect_timeout", '', '', {
		PrintError => 0, PrintWarn => 0, AutoInactiveDestroy => 1, pg_bool_tf => 1, pg_enable_utf8 => 0,
		pg_errorlevel => 2, pg_expand_array => 0 });
}

# Close a connection without waiting for a server that may be frozen.
sub abandon
{
	my ($self, $conninfo) = @_;
	my $connection = delete $self->{$conninfo};

	if ($connection->{pg_socket} >= 0 && open(my $socket, '<&', $connection->{pg_socket}))
	{
		shutdown $socket, 2;
		close $socket;
		$connection->pg_ready;
	}
	return;
}

# (exit code, output, error) as "psql -At" would give them.  The timeouts are in seconds.
sub query
{
	my ($self, $conninfo, $sql, %option) = @_;
	my $end = time + $option{timeout};
	my $connection = $self->connection($conninfo, $option{connect_timeout}) or return (NO_CONNECTION, '', DBI->errstr);
	my $statement = $connection->prepare($sql, { pg_async => PG_ASYNC, pg_direct => 1 });
	my @failure;

	if ($statement->execute)
	{
		until ($statement->pg_ready)
		{
			@failure = (TIMED_OUT, '', '(no end within the time)') if time > $end;
			last if @failure || $connection->err || $connection->{pg_socket} < 0;
			IO::Select->new($connection->{pg_socket})->can_read(0.1);
		}
		return (0, join("\n", map { join '|', map { $_ // '' } @$_ } @{ $statement->fetchall_arrayref }), '')
		  if !@failure && !$connection->err && $statement->pg_result;
	}
	@failure = (QUERY_FAILED, '', $connection->errstr // 'the connection was lost') unless @failure;
	$self->abandon($conninfo);
	return @failure;
}

1;
