# Each subcommand accepts and refuses the same options and arguments as in release 1.6.0, with the same exit code.
# The configuration has no DCS, so a command that is accepted fails before it does anything.

use strict;
use warnings;

use File::Temp qw(tempdir);
use PatroniCluster;
use Test::More;
use TwoReleases;

plan skip_all => 'release 1.6.0 is not built' unless use_old_release('1.6.0');

# The shortest valid forms; '' is the command alone.
my %forms = (
	backup => [ '', qw(list enable now verify points key) ],
	copy => [ '', qw(list drops restore remove), 'create --backup=b' ],
	node => [ '', qw(list join), 'add a', 'remove a', 'replace a b', 'export a' ],
	proxy => [ '', 'list', 'add haproxy a', 'add pgbouncer a', 'remove haproxy a' ],
	store => [ '', qw(show repair start move) ],
	upgrade => [ '--to=18', 'check --to=18', qw(back finish), 'back --cancel' ],
);
my %value = (format => 'json', 'pool-mode' => 'session', time => '2020-01-01T10:00Z', lsn => '0/1', since => '2h', 'pgbackrest-config' => '/none');

# A later release has given the subcommand this option.
my $is_added = qr/^copy (?=.*\bdrops\b).*--timeline /;
my $directory = tempdir(CLEANUP => 1);

chmod 0755, $directory;
PatroniCluster::spew("$directory/ctl.yml", "ctl: {layout: '3.0'}\n");

sub try_release
{
	my ($release, @words) = @_;

	return PatroniCluster::run_command([ programs_of($release) . '/patroni_ctl', '-c', "$directory/ctl.yml", @words ], input => '');
}

sub exit_code { my ($release, $line) = @_; return (try_release($release, split ' ', $line))[0]; }

for my $command (sort keys %forms)
{
	my %takes_value = (try_release('old', $command, '--help'))[1] =~ /^  (?:-\w, )?--([a-z-]+)( \S|)/mg;
	my @options = map { $takes_value{$_} ? "--$_ " . ($value{$_} // 30) : "--$_" } grep { $_ ne 'help' } sort keys %takes_value;
	my @lines;

	for my $form (@{ $forms{$command} })
	{
		push @lines, $form, "$form x", "$form x y", $form =~ /(.*) /;
		push @lines, @lines % 2 ? "$_ $form" : "$form $_" for @options;
	}
	my %old = map { $_ => exit_code('old', "$command $_") } grep { "$command $_" !~ $is_added } @lines;

	ok(@options && (grep { $_ == 1 } values %old) && (grep { $_ == 2 } values %old), "1.6.0 accepts some forms of $command, and refuses others");
	is(join("\n", grep { exit_code('new', "$command $_") != $old{$_} } sort keys %old), '', keys(%old) . " command lines of $command are treated as before");
}

my $help = (try_release(qw(new copy restore --help)))[1];

like($help, qr/^  -t, --table .*^Examples:\n  patroni_ctl copy restore/ms, 'a subcommand has its own help');
unlike($help, qr/--time|--stanza/, 'without the options that it refuses or ignores');

sub completions { my (@words) = @_; return join ' ', split /\n/, (PatroniCluster::run_command([ qw(patroni_ctl __complete), @words ]))[1]; }

is(completions('backup', ''), 'list enable now verify points key', 'subcommands are completed');
is(completions(qw(backup --group 1 now -)), '--full --no-wait --group --help', 'and their options');
is(completions(qw(proxy add), ''), 'pgbouncer haproxy', 'and their choices');

done_testing();
