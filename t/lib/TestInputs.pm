# TestInputs: the files of the work tree that a job depends on, and a hash of them.
#
# Every job depends on the product, which is every file that is not known to be a test, a script or a page.
# A TAP run also depends on its file, on whatever that file names outside comments, and so on recursively.
# A make target depends on all files except the pages, the unit tests and t/, unless its line in plan.txt adds them.
#
# The machine's packages are not covered, except for the version of the default server.

package TestInputs;

use strict;
use warnings;

use Digest::SHA qw(sha256_hex);
use File::Find;
use List::Util qw(any uniq);
use TestPlan;
use Time::HiRes qw(stat);

my %KINDS = (pages => qr{^docs/|\.md$|^bench/results/}, unit => qr{^test/\w+/test_\w+\.c$}, tap => qr{^t/.*(?<!\.md)$});
my $NOT_PRODUCT = qr{^(?:t|test|docs|bench|sql|expected)/|^scripts/(?!pgxs\.mk)|^make/(?:test|sim|bench)\.mk$|^\.|\.md$};

# What runs a TAP test, or is staged for it, without being named by it.
my @HARNESS = (
	(map { "scripts/$_.sh" } qw(tap-one tap-stages stage as-user count-tap build-for server previous-release newer-programs next-etcd test-store)),
	qw(test/tools/initdb_once.sh test/sim/replay.c test/dcs/store_contract.c test/dcs/contract.h));

# Environment variables that change a build or a target, and those that tests read although they select nothing.
my @SETTINGS = qw(CFLAGS LDFLAGS SANITIZE STAGE_SUPERVISOR PROVE_TESTS MUTANTS MIXED_SEEDS LINT_QUICK FUZZ_REQUESTS FUZZ_SEED SEED MINUTES SOAK_OPTIONS);
my $AMBIENT = qr/^(?:BUILD|HOME|LOGNAME|PATH|TMPDIR|USER|PATRONI_TEST_KEEP_LOGS|PATRONI_TEST_TIMEOUT)$/;

# For the tree in the current directory.  $server is the version of the default server.
sub new
{
	my ($class, $plan, $server) = @_;

	return bless({ plan => $plan, server => $server, digests => {} }, $class)->refresh;
}

# Notice changes of the tree.  Other files at its top, such as the log of this run, do not count.
sub refresh
{
	my ($self) = @_;
	my $build = $ENV{BUILD} // 'build';
	my @files = grep { -f } glob 'Makefile LICENSE META.json *.c *.control *.md .clang-*';
	my %stamps;

	find({ no_chdir => 1, wanted => sub { $File::Find::prune = $_ eq $build; push @files, $_ if -f && !/(?:~|\.sw.|\.pyc)$/ } },
		grep { -d && !/^(?:build|build-.*|tmp_check)$/ } glob '* .ci');
	$stamps{$_} = join ' ', $_, (stat)[ 1, 7, 10 ] for @files;

	my $state = join "\n", sort values %stamps;

	return $self if $state eq ($self->{state} // '');
	@$self{qw(state stamps scans)} = ($state, \%stamps, {});
	$self->{others} = [ grep { $_ =~ $NOT_PRODUCT } @files ];
	$self->{product} = $self->digest(grep { $_ !~ $NOT_PRODUCT } @files);
	$self->{named} = {};
	for my $file (@{ $self->{others} }) { push @{ $self->{named}{$_} }, $file for names_of($file); }
	return $self;
}

sub digest
{
	my ($self, @files) = @_;

	return sha256_hex(map { ($_, $self->{digests}{ $self->{stamps}{$_} } //= Digest::SHA->new(256)->addfile($_)->hexdigest) }
		  grep { $self->{stamps}{$_} } sort(uniq(@files)));
}

# The words with which code refers to a file.  A directory of modules or data counts as a whole.
sub names_of
{
	local ($_) = @_;

	return ($1, '*.md') if m{([^/]+\.md)$};
	return '*.md' if m{^docs/};
	return 'TestPlan' if m{^t/(?:plan|times)\.txt$};
	return $1 if m{^t/lib/(\w+)} || m{^(?:scripts|test/tools|test|t)/([^/]+)$} || m{^((?:test|t)/\w+|\w+(?=/))/};
	return;
}

# {files} and environment {variables} that a script names.  A computed name of a page stands for all pages.
sub scan
{
	my ($self, $file) = @_;

	return $self->{scans}{$file} //= do {
		my $code = $file =~ /\.(?:p[lmy]|sh)$/ && -e $file ? join "\n", TestPlan::read_lines($file) : '';

		$code =~ s/;\s+# .*//g;
		my @words = ($code =~ /\b[A-Z]\w+/g, $code =~ /[\w-]+\.\w+/g, $code =~ m{\b(?:test|t)/\w+}g, $code =~ m{\b(\w+)/}g);

		push @words, '*.md' if $code =~ /(?:[*}'"]|\$\w+)\.md\b/;
		+{ files => [ map { @{ $self->{named}{$_} // [] } } uniq @words ], variables => [ $code =~ /\$ENV\{(\w+)\}/g ] };
	};
}

# Those files, and all that they name.
sub closure
{
	my ($self, @files) = @_;
	my %is_seen;

	while (my $file = shift @files)
	{
		push @files, @{ $self->scan($file)->{files} } unless $is_seen{$file}++;
	}
	return keys %is_seen;
}

# The TAP runs that a job consists of.
sub runs_of
{
	my ($self, $job) = @_;
	my $plan = $self->{plan};

	return $job if $job->{file};
	return map { $plan->job_of($_) } map { $plan->labels($_) } $job->{target}, grep { $_ eq 'check' } @{ $job->{reads} };
}

sub files_of_target
{
	my ($self, $job) = @_;
	my %unread = %KINDS;

	delete @unread{ @{ $job->{reads} } };
	return grep { my $file = $_; !any { $file =~ $_ } values %unread } @{ $self->{others} };
}

# The hash of what a job depends on, as of the last refresh().
sub hash_of
{
	my ($self, $job) = @_;
	my @runs = $self->runs_of($job);
	my @files = $self->closure(map { $_->{file} } @runs);
	my @variables = grep { defined $ENV{$_} && $_ !~ $AMBIENT } uniq @SETTINGS, map { @{ $self->scan($_)->{variables} } } @files;

	return sha256_hex(join "\n", $job->{name}, @$self{qw(product server)},
		(map { "$_->{name} $_->{profile}" } @runs),
		(map { "$_=$ENV{$_}" } sort @variables),
		$self->digest(@files, $job->{file} ? @HARNESS : $self->files_of_target($job)));
}

1;
