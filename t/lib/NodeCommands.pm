# NodeCommands: commands, queries and assertions on one node of a PatroniCluster.  t/README.md describes the interface.

package NodeCommands;

use strict;
use warnings;

use Carp qw(croak);
use Test::More ();

# The cluster's ctl() on this node.
sub ctl
{
	my ($self, @words) = @_;
	my %option = ref $words[0] ? %{ shift @words } : ();

	return $self->{cluster}->ctl({ %option, node => $self }, @words);
}

# Assert that ctl() succeeds, and return its text.  A failure ends the test.
sub succeeds
{
	my ($self, @words) = @_;
	my $text = $self->ctl(@words);
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	Test::More::like($text, qr/^0 /, "@words") or croak 'cannot continue';
	return $text;
}

# Wait until "list" on this node shows a healthy cluster of $count members.  The options are those of wait_for().
sub wait_until_healthy
{
	my ($self, $count, %option) = @_;

	return $self->{cluster}->wait_for("$count members are healthy", sub { $self->ctl('list') =~ /Health: healthy \($count of $count/ },
		every_ms => 1000, %option);
}

# The output of a statement, or its messages if there is none.
sub sql_or_error
{
	my ($self, $sql, %option) = @_;
	my (undef, $out, $err) = $self->try_sql($sql, timeout => $PatroniCluster::default_timeout, connect_timeout => 60, %option);

	return $out ne '' ? $out : $err;
}

sub error_of { my ($self, @arguments) = @_; return ($self->try_sql(@arguments))[2]; }
sub started_at { my ($self) = @_; return $self->sql('SELECT pg_postmaster_start_time()'); }

# Its key in the DCS; empty if there is none.  Not for Citus, whose keys belong to the groups.
sub member_key { my ($self) = @_; return $self->{cluster}->key_json("members/$self->{name}") // {}; }

# wait_for_sql() as an assertion.
sub soon_true
{
	my ($self, $name, $sql, %option) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $self->{cluster}->soon($name, qr/\A0 t /, sub { join ' ', $self->try_sql($sql, timeout => 5) }, every_ms => 50, %option);
}

# wait_for_log() as an assertion.
sub soon_logs
{
	my ($self, $name, $pattern, $offset, %option) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $self->{cluster}->soon($name, $pattern, sub { $self->log_text($offset) }, %option);
}

# Write {config} to the configuration file, and signal the supervisor.  It does not wait for the reload.
sub reconfigure
{
	my ($self) = @_;

	$self->write_config;
	return $self->reload;
}

# Change the text of the configuration file.  $change edits $_, and must return true.
sub edit
{
	my ($self, $change) = @_;
	local $_ = PatroniCluster::slurp($self->{yaml});

	$change->() or croak "the edit does not apply to $self->{yaml}";
	return PatroniCluster::spew($self->{yaml}, $_);
}

1;
