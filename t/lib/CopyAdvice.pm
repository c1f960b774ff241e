# Reads and follows the list of differences that "patroni_ctl copy restore" prints.
package CopyAdvice;

use strict;
use warnings;

use Exporter qw(import);
use PatroniCluster;
use Text::ParseWords qw(shellwords);

our @EXPORT_OK = qw(differences follow_advice dump_of);

sub list_of { my ($output) = @_; return $output =~ /^NOT restored.*?\n(.*)^Run the commands/ms ? $1 : ''; }

# The lines that name a difference.
sub differences { my ($output) = @_; return list_of($output) =~ /^  ([a-z].*)/mg; }

# Run the commands in the list.  Returns the output of those that fail.
sub follow_advice
{
	my ($node, $database, $output) = @_;
	my $failures = '';

	for my $advice (grep { /\S/ } split /^  [a-z].*\n/m, list_of($output))
	{
		my ($status, $out, $err) = $advice =~ /^ +\S*patroni_ctl .*? (copy restore .*)/
		  ? $node->{cluster}->patroni_ctl({ config => $node->{yaml}, timeout => 600 }, shellwords($1))
		  : $node->try_sql($advice, database => $database);

		$failures .= "$advice$out$err\n" if $status != 0;
	}
	return $failures;
}

# The output of pg_dump, without its random key, the values of sequences, which recovery advances, and the parentheses and casts
# that change when an expression is parsed again.
sub dump_of
{
	my ($node, $database, @options) = @_;
	my ($status, $out, $err) = PatroniCluster::run_command([ PatroniCluster::as_user(), "$ENV{PG_BINDIR}/pg_dump", '-h', $node->{cluster}{sockets},
			'-p', $node->{port}, qw(-U postgres -d), $database, @options ], timeout => 600);

	die "pg_dump: $err\n" if $status != 0;
	return $out =~ s/^(?:\\(?:un)?restrict|SELECT pg_catalog.setval).*\n?//mgr =~ s/^(?!--).*/$& =~ s{[()]|::text(?:\[\])?}{}gr/mger;
}

1;
