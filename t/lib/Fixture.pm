# Fixture: the methods that all kinds of test cluster share.  t/README.md describes the interface.
#
# A subclass provides wait_for(), which dies on a timeout, and try_on() if it can run commands.

package Fixture;

use strict;
use warnings;

use JSON::PP ();
use Test::More ();
use Time::HiRes qw(sleep);

# The exit status, output and errors of try_on() in one text.
sub run_on { my ($self, @command) = @_; return join ' ', $self->try_on(@command); }

# Assert that something becomes true.  If it does not, the test ends, because its next steps depend on that.
#
#   soon($name, $pattern, arguments of run_on())
#   soon($name, $pattern, $get, options of wait_for())
#   soon($name, $condition, options of wait_for())
sub soon
{
	my ($self, $name, @arguments) = @_;
	my $pattern = ref $arguments[0] eq 'CODE' ? undef : shift @arguments;
	my ($get, @options) = ref $arguments[0] eq 'CODE' ? @arguments : sub { $self->run_on(@arguments) };
	my $value;
	my $check = sub {
		sleep $self->{pause_s} if $self->{pause_s};
		$value = $get->(@_);
		return defined $pattern ? ($value // '') =~ $pattern : $value;
	};
	my $result = eval { $self->wait_for($name, $check, @options) };
	my $error = $@;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $result if Test::More::ok($result, $name);
	Test::More::diag("last seen: '" . ($value // '') . "'\n expected: " . ($pattern // 'a true value'));
	die $error;
}

# The output of "patroni_ctl check" as JSON, on a host.
sub check_json { my ($self, $host) = @_; return ($self->try_on($host, 'patroni_ctl check --format=json'))[1]; }

# Those of the codes that "check" reports on that node or host, in one text.
sub reported_codes
{
	my ($self, $place, @codes) = @_;
	my $json = $self->check_json($place) or return 'no output';
	my %is_found = map { $_->{code} => 1 } @{ JSON::PP::decode_json($json) };

	return join ' ', grep { $is_found{$_} } @codes;
}

# Assert that "check" soon reports all of these codes.
sub check_reports
{
	my ($self, $place, @codes) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return $self->soon("check reports @codes", qr/\A@codes\z/, sub { $self->reported_codes($place, @codes) }, every_ms => 500);
}

# The same after $plant has run.  None of them may be reported before.
sub provokes
{
	my ($self, $place, $plant, @codes) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	Test::More::is($self->reported_codes($place, @codes), '', "none of these at first: @codes");
	$plant->();
	return $self->check_reports($place, @codes);
}

1;
