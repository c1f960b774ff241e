# reinit replaces a data directory that is damaged, has lost+found or has unusual permissions.  What it cannot do, it
# refuses before anything is removed, and "reinit --wait" then fails.

use strict;
use warnings;

use File::Path qw(remove_tree);
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('damaged', members => 2, dcs => { LONG_LEASE },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
my ($leader, $standby) = $cluster->nodes;
my $data = $standby->{data_directory};

# like new mount points
for my $node ($leader, $standby)
{
	PatroniCluster::make_directory($_) for $node->{data_directory}, "$node->{data_directory}/lost+found";
	chmod 0755, $node->{data_directory};
}
$cluster->start_etcd;
$leader->start;
$cluster->wait_for_leader->sql('CREATE TABLE t AS SELECT 1');
$standby->start;
$cluster->wait_until_published;    # new members start in directories with lost+found and mode 0755

sub reinit { return $cluster->patroni_ctl('reinit', $cluster->{scope}, $standby->{name}, '--force', '--wait'); }

sub is_reinitialized
{
	my ($what) = @_;

	PatroniCluster::spew("$data/global/old", '');
	my ($status, $out, $err) = reinit();
	like("$status $out $err", qr/^0 .*Reinitialize is completed/s, "$what: reinit reports success");
	ok(!-e "$data/global/old", "$what: the old content is gone");
	$standby->wait_for_sql('SELECT count(*) = 1 FROM t');
	$cluster->wait_until_published;
	return;
}

sub is_refused
{
	my ($what, $reason, $kept) = @_;
	my $offset = $standby->log_size;
	my ($status, undef, $err) = reinit();

	like("$status $err", qr/^1 Error: Member \S+ was not reinitialized/, "$what: reinit fails");
	like($standby->log_text($offset), qr/not reinitialized: .*$reason/, "$what: the log says why");
	ok(-e "$data/$kept", "$what: nothing was removed");
	return;
}

# Change the directory while nothing runs in it.
sub damage
{
	my ($change) = @_;

	$standby->stop;
	$change->();
	my $offset = $standby->log_size;
	$standby->start;
	$standby->wait_for_log(qr/the data directory cannot be used/, $offset);
	$cluster->wait_for('its key is there', sub { $cluster->key("members/$standby->{name}") });
	return;
}

PatroniCluster::make_directory("$data/lost+found");
PatroniCluster::spew("$data/lost+found/#17", 'recovered by fsck');
is_refused('files in lost+found', qr/lost\+found": Directory not empty/, 'postmaster.opts');
$cluster->wait_until_published;
unlink "$data/lost+found/#17" or die;

for my $mode (0, oct(500))
{
	PatroniCluster::make_directory("$data/mode$mode");
	PatroniCluster::spew("$data/mode$mode/file", '');
	chmod $mode, "$data/mode$mode";
}
chmod 0555, $standby->{directory};
is_reinitialized('empty lost+found, closed subdirectories, read-only parent');
chmod 0755, $standby->{directory};

damage(sub { unlink "$data/PG_VERSION", "$data/global/pg_control" });
is_reinitialized('no PG_VERSION and no pg_control');

damage(sub { PatroniCluster::spew("$data/global/pg_control", 'x' x 8192) });
is_reinitialized('broken pg_control');

sub limit_rate
{
	my ($rate) = @_;

	$standby->{config}{postgresql}{basebackup} = [ { 'max-rate' => $rate } ];
	return $standby->reconfigure;
}

# The first clone would take ten minutes.
sub is_replaced
{
	my ($what) = @_;

	$leader->wait_for_sql(q{SELECT count(*) = 1 FROM pg_stat_progress_basebackup WHERE backup_streamed > 0});
	limit_rate('1024M');
	like(join(' ', reinit()), qr/^0 .*Reinitialize is completed/s, "reinit --force replaces $what");
	return is($standby->sql('SELECT count(*) FROM t'), 1, '... and the standby has the data');
}

limit_rate('32k');
$cluster->patroni_ctl('reinit', $cluster->{scope}, $standby->{name}, '--force');
is_replaced('a clone beside the old data');

limit_rate('32k');
$standby->stop;
remove_tree($data, { keep_root => 1 });
$standby->start;
is_replaced('a clone into an empty directory');

damage(sub { remove_tree($data, { keep_root => 1 }); PatroniCluster::spew("$data/thesis.tex", 'precious') });
is_refused('some other directory', qr/does not look like a data directory/, 'thesis.tex');

done_testing();
