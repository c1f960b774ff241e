# run as root
# Standbys verify backups on a schedule, and can be their source.

use strict;
use warnings;

use Backups qw(archive_segment);
use PatroniCluster;
use SetupCluster qw(setup_cluster);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = setup_cluster('standbys',
	options => sub { return ('--encrypt', '--backup-repository', PatroniCluster::make_directory("$_[0]{cluster}{base}/repository")) },
	edit => sub {
		SetupCluster::adapt_to_tests();
		s/^    backup:\n\K/      interval: 0\n/m;
		s/- data-checksums/- data-checksums\n    - wal-segsize: 1/;
	});
my @nodes = $cluster->nodes;
my $small = PatroniCluster::make_directory("$cluster->{base}/small");

sub edit { my @changes = @_; return like($nodes[0]->ctl(qw(edit-config --force), map { ('--set', "backup.$_") } @changes), qr/^0 /, "set @changes"); }
sub newest { return JSON::PP::decode_json($nodes[0]->ctl(qw(backup list -f json)) =~ s/^0 //r)->[-1]; }
sub scratch_of { my ($node) = @_; return join '', grep { -d } glob "$node->{directory}/pgbackrest-*/patroni-verify-*"; }

sub is_listening
{
	my ($node) = @_;

	return (PatroniCluster::run_command([ $cluster->in_namespace($node->{name}), qw(ss -Hltn) ]))[1] =~ /:8432 /;
}

sub shows
{
	my ($command, $pattern, $name) = @_;

	return $cluster->soon($name, $pattern, sub { $nodes[0]->ctl(split / /, $command) }, every_ms => 1500);
}

$cluster->mount_disk($small, 64) or die "could not mount a disk\n";
$_->start for @nodes;
shows('list', qr/Health: healthy \(3 of 3/, 'the cluster is healthy');
shows('backup list', qr/Encryption: on.*Next verification: /s, 'setup has encrypted the backups, and scheduled their verification');
my ($primary) = grep { $_->sql('SELECT pg_is_in_recovery()') eq 'f' } @nodes;
my @standbys = grep { $_ != $primary } @nodes;

edit('standby_port=8008', 'options.io-timeout=10');
like($nodes[0]->ctl(qw(backup now)), qr/^0 /, "a backup succeeds although the standby's port is in use");
is(newest()->{Member}, $primary->{host}, '... from the primary');
like($nodes[0]->ctl(qw(backup list)), qr/could not use a standby: .*unable to (?:bind|find standby)/, '... and the list says why');

edit('standby_port=8432', 'options=null');
$primary->sql('CREATE TABLE t (id serial PRIMARY KEY)');
PatroniCluster::spew("$cluster->{base}/insert.sql", 'INSERT INTO t DEFAULT VALUES');
my $load = $cluster->run_beside(load => [ qw(pgbench -n -R 20 -T 600 -h), $primary->{directory}, '-f', "$cluster->{base}/insert.sql", 'postgres' ]);
like($nodes[0]->ctl(qw(backup now --full)), qr/^0 /, 'with a free port, a backup succeeds');
kill 'TERM', $load;
cmp_ok($primary->sql('SELECT count(*) FROM t'), '>', 0, '... under writes');
isnt(newest()->{Member}, $primary->{host}, '... from a standby') or diag $nodes[0]->ctl(qw(backup list));
my (undef, $manifest) = PatroniCluster::run_command([ PatroniCluster::as_user(), 'pgbackrest',
		"--config=$primary->{directory}/pgbackrest-demo-5432/pgbackrest.conf", 'repo-get', 'backup/demo/' . newest()->{Backup} . '/backup.manifest' ]);
ok($manifest =~ /^option-backup-standby=true/m, '... as pgBackRest confirms');
$cluster->is_soon(sub { scalar grep { is_listening($_) } @nodes }, 0, '... and the port is closed again');

edit("verify_directory=$small", 'verify_interval=20');
shows('backup list', qr/\| could not check .*Problem: no standby could check.*MB are needed.*verify_directory/s, 'without room, the backup is not checked');
shows('list', qr/Health: degraded.*may be intact/s, '... and the verdict does not call it damaged');

edit('verify_directory=null');
my $verifier = $cluster->wait_for('a standby restores the backup', sub { (grep { -d scratch_of($_) . '/data/base' } @standbys)[0] }, every_ms => 50);
my @agent = grep { PatroniCluster::slurp("/proc/$_/cmdline") =~ /\0__verify\0/ } PatroniCluster::process_tree($verifier->{supervisor_pid});
ok(kill('STOP', @agent), 'a verification stalls');
like($nodes[0]->ctl(qw(switchover --force --candidate), $verifier->{host}), qr/^0 /, 'its standby is promoted');
$primary = $verifier;
$primary->wait_for_log(qr/verification of a backup was interrupted/);
is(scratch_of($primary), '', '... and removes the files');
$cluster->soon('another standby verifies the backup', qr/^\d/, sub { newest()->{Verified} }, every_ms => 1500);

$primary->sql($_) for 'CREATE TABLE broken AS SELECT 1', q{UPDATE pg_class SET relfrozenxid = txid_current()::text::xid WHERE relname = 'broken'};
archive_segment($primary);
shows('backup list', qr/\| failed .*Problem: backup \S+ is unusable: it failed verification: pg_amcheck/s, 'a later verification finds a damaged table');
edit('verify_interval=7d');
$primary->sql('DROP TABLE broken');
like($nodes[0]->ctl(qw(backup now)), qr/^0 .*Success: backup \S+F is/s, 'the next backup is a full one');
$cluster->soon('... and is verified at once', qr/^\d/, sub { newest()->{Verified} }, every_ms => 1500);
shows('list', qr/Health: healthy \(3 of 3/, 'the cluster is healthy again');
done_testing();
