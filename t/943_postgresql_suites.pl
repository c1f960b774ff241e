# run as root
# PostgreSQL's own tests in a cluster from "patroni_ctl setup".  Each gives its expected output, or exactly that of a server without
# patroni_bgw.  Afterwards the cluster is healthy, and the standbys equal the primary.  SUITES=decoding,core chooses some suites.

use strict;
use warnings;

use Digest::SHA qw(sha256_hex);
use PatroniCluster;
use PlainServer qw(pg_program append_to);
use PostgresSuites;
use SetupCluster qw(setup_cluster adapt_to_tests);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => "needs Debian's server" unless PostgresSuites::source();

my $cluster = setup_cluster('suites', members => 4, spare => 1, edit => sub {
	adapt_to_tests();
	s/shared_buffers: .*/shared_buffers: 128MB/;
	s/^ {6}parameters:\n\K/        max_prepared_transactions: 10\n/m or die 'setup has written no dynamic parameters';
});
my @members = $cluster->nodes;
my $plain = pop @members;

$_->start for @members;
pg_program($plain, qw(initdb --no-sync --data-checksums -E UTF8 --locale C.UTF-8 -A trust -U postgres -D), $plain->{data_directory});
append_to($plain, 'postgresql.conf', "unix_socket_directories = '$plain->{sockets}'\nport = $plain->{port}\nwal_level = logical\nmax_prepared_transactions = 10\nfsync = off\n");
$cluster->run_beside('plain', [ "$ENV{PG_BINDIR}/postgres", '-D', $plain->{data_directory} ], in => $plain->{name});
$plain->wait_for_sql('SELECT true');

my $primary = $cluster->wait_for('both standbys are synchronous', sub {
	(grep { ($_->try_sql(q{SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'}))[1] eq '2' } @members)[0];
}, every_ms => 1000, timeout => 300);
my $offset = $primary->log_size;

is(pg_program($primary, qw(pg_basebackup -U postgres --target=blackhole -X none -c fast -h), $primary->{sockets}), 0, 'pg_basebackup works on a node');

sub difference
{
	my ($suite, $name) = @_;

	return (PatroniCluster::run_command([ qw(diff -u), map { "$_->{directory}/$suite/results/$name.out" } $plain, $primary ]))[1];
}

for my $suite (split /,/, $ENV{SUITES} // 'core,isolation,decoding,decoding_isolation')
{
	my $results = PostgresSuites::run($primary, $suite);
	my @others = grep { !$results->{$_}{passed} } sort keys %$results;

	# The tests of the core suite depend on each other.
	my $reference = @others && PostgresSuites::run($plain, $suite, $suite eq 'core' ? () : @others);

	cmp_ok(2 * @others, '<', scalar keys %$results, "$suite: most tests give their expected output");
	ok($results->{$_}{output} eq $reference->{$_}{output}, "$suite: $_ gives the output of a plain server") or diag(difference($suite, $_)) for @others;
	measured(sprintf '%s: %d of %d tests give their expected output; the others: %s', $suite, keys(%$results) - @others, scalar keys %$results, "@others");
}

$cluster->is_soon(sub { $primary->sql(q{SELECT patroni.status() -> 'health' ->> 'verdict'}) }, 'healthy', 'the cluster is healthy', every_ms => 1000)
  or diag($primary->sql('TABLE patroni.health_reason'));
unlike($primary->log_text($offset), qr/PANIC|terminated by signal|database system is (?:ready|shut down)/, 'the primary ran without an interruption');

# A standby's sequences are ahead, because they are logged in advance.  The key of \restrict is random.
sub contents
{
	my ($node) = @_;
	my ($status, $dump, $errors) = PatroniCluster::run_command([ qw(pg_dumpall -U postgres --no-unlogged-table-data -h), $node->{sockets} ], timeout => 900);

	die "could not dump $node->{name}: $errors" if $status != 0;
	return sha256_hex($dump =~ s/^(?:SELECT pg_catalog[.]setval|\\(?:un)?restrict).*//mgr);
}

my $end = $primary->sql('SELECT pg_current_wal_flush_lsn()');
my $expected = contents($primary);

for my $standby (grep { $_ != $primary } @members)
{
	$standby->wait_for_sql("SELECT pg_last_wal_replay_lsn() >= '$end'");
	is(contents($standby), $expected, "$standby->{name} has the contents of the primary");
}
$cluster->is_soon(sub { join '', map { $_->sql(q{SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'}) } @members },
	'', 'no logical slot is left on any member', every_ms => 1000);

done_testing();
