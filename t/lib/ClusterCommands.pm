# ClusterCommands: the methods of a PatroniCluster that run an operator's commands.
#
# In a cluster with network namespaces, root runs a command in the namespace of a node.  Otherwise the servers' user runs it.

package ClusterCommands;

use strict;
use warnings;
use parent 'Fixture';

use Test::More ();

# (exit status, output, errors) of a program on a node, or outside all namespaces if $node is undef.  A hash before the words
# has the options timeout (seconds), input and environment.  The cluster's option "commands" has their defaults.
sub try_on
{
	my ($self, $node, @words) = @_;
	my %option = (timeout => 600, %{ $self->{option}{commands} // {} }, ref $words[0] ? %{ shift @words } : ());
	my @prefix = !$self->{is_namespaced} ? PatroniCluster::as_user() : $node ? $self->in_namespace($node->{name}) : ();
	local %ENV = (%ENV, %{ $option{environment} // {} });

	return PatroniCluster::run_command([ @prefix, @words ], %option);
}

# run_on() for patroni_ctl.  Further options: node (the first one), config (that node's file; undef for none) and program.
sub ctl
{
	my ($self, @words) = @_;
	my %option = (node => $self->{nodes}[0], program => $ENV{PATRONI_CTL} // 'patroni_ctl', ref $words[0] ? %{ shift @words } : ());
	my $file = exists $option{config} ? $option{config} : $option{node} && $option{node}{yaml};

	return $self->run_on($option{node}, \%option, $option{program}, defined $file ? ('-c', $file) : (), @words);
}

# As in Fixture, with the configuration file of that node.
sub check_json
{
	my ($self, $node) = @_;

	return ($self->try_on($node, $ENV{PATRONI_CTL} // 'patroni_ctl', '-c', $node->{yaml}, qw(check --format=json)))[1];
}

# Assert that patroni_ctl() succeeds and that its output matches.  Returns what that does.
sub ctl_prints
{
	my ($self, $name, $pattern, @words) = @_;
	my ($status, $out, $err) = $self->patroni_ctl(@words);
	my ($command) = grep { !ref && !/^-/ } @words;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	Test::More::ok($status == 0 && scalar($out =~ $pattern), "$command: $name") or Test::More::diag("status $status\n$out\n$err");
	return ($status, $out, $err);
}

# Likewise for a request that a member refuses, which exits with 1.
sub ctl_is_refused
{
	my ($self, $name, $pattern, @words) = @_;
	my ($status, $out, $err) = $self->patroni_ctl(@words);
	my ($command) = grep { !ref && !/^-/ } @words;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return Test::More::ok($status == 1 && scalar($out =~ $pattern), "$command: $name") || Test::More::diag("status $status\n$out\n$err");
}

# The DCS record of the last operation, such as a rolling restart or a restore; empty if there is none.
sub operation { my ($self) = @_; return $self->key_json('rolling') // {}; }

1;
