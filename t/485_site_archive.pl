# Two sites share a backup repository.  The standby site replays the archive while it cannot stream, and before it takes over.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use File::Basename qw(dirname);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

# The witness is another path of north's etcd, which keeps running.
my ($witness, $repository);

sub site
{
	my ($name, @dcs) = @_;

	return PatroniCluster->new('site_archive', members => 1, dcs => {@dcs}, config => sub {
		my ($node, $config) = @_;

		$witness //= { %{ $config->{etcd3} } };
		$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
		$config->{multisite} = { name => $name, mode => 'automatic', scope => 'witness', etcd3 => $witness, ttl => 2 * $config->{bootstrap}{dcs}{ttl},
			maximum_lag_on_failover => '1MB' };
		$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
		small_wal(@_);
	});
}

my $north = site('north', ttl => 10, retry_timeout => 8);
my $south = site('south', ttl => 10, retry_timeout => 8);
my ($old, $new) = map { $_->nodes } $north, $south;
my @hba = @{ $old->{config}{postgresql}{pg_hba} };
my $streams = q{SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')};

sub set_hba
{
	my (@lines) = @_;

	$old->{config}{postgresql}{pg_hba} = \@lines;
	return $old->reconfigure;
}

# Commit a row in each of three segments, which is more than the lag limit, and wait until they are archived.
sub archive_rows
{
	my $segment;

	for (1 .. 3)
	{
		$old->sql('INSERT INTO t DEFAULT VALUES');
		$segment = $old->sql('SELECT pg_walfile_name(pg_switch_wal())');
	}
	return $north->wait_for("$segment is archived", sub { my @files = glob "$repository/archive/*/*/*/$segment-*.zst"; scalar @files });
}

sub has_rows { my ($n, $what) = @_; return $south->is_soon(sub { ($new->try_sql('SELECT count(*) FROM t'))[1] }, $n, $what); }

$north->start;
wait_for_backups($north, 1);
$old->sql('CREATE TABLE t ()');
$south->start_etcd;
$new->start;
$new->wait_for_sql($streams);

set_hba('host replication all all reject', @hba);
$old->wait_for_sql(q{SELECT count(*) > 0 FROM pg_hba_file_rules WHERE auth_method = 'reject'});
$north->wait_for('south is rejected', sub {
	$old->sql('SELECT pg_terminate_backend(pid) FROM pg_stat_replication');
	($new->try_sql("SELECT NOT ($streams)"))[1] eq 't';
});
$new->wait_for_log(qr/rejects replication/);
archive_rows();
has_rows(3, 'without the link, the standby site follows the archive');

my ($switch) = glob dirname($new->{config}{postgresql}{pgpass}) . '/pgbackrest-*/read-archive';

ok($switch, 'it has access to the repository meanwhile');
set_hba(@hba);
$new->soon_true('it streams again when the link is back', $streams);
$south->wait_for('it no longer reads the archive', sub { !-e $switch });

# A stopped WAL sender is like a lost host: the connection stays open, and the standby waits for it.
kill 'STOP', $old->sql('SELECT pid FROM pg_stat_replication');
archive_rows();
$old->kill9;
$south->is_soon(sub { ($new->try_sql('SELECT pg_is_in_recovery()'))[1] }, 'f', 'the standby site takes over');
has_rows(6, 'with the commits that only the archive had');

done_testing();
