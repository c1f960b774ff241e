# New hosts with bootstrap.attach_only, as in the file of a second site, read and restore the pgbackrest repository of their saved files.
# Hosts that have lost their volumes are restored in the same way.

use strict;
use warnings;

use Backups qw(archive_segment small_wal);
use JSON::PP ();
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $lost = PatroniCluster->new('lost', members => 1, config => sub { small_wal(@_); $_[1]{postgresql}{parameters}{archive_mode} = 'on' });
my ($old) = $lost->nodes;

$lost->start;
like($old->ctl(qw(backup enable --force --encrypt --repository), PatroniCluster::make_directory("$lost->{base}/repository")), qr/^0 /, 'backups are enabled');
$old->sql('CREATE TABLE t AS SELECT 1');
archive_segment($old);

my $key = $old->ctl(qw(backup key));
my $saved = PatroniCluster::slurp("$old->{directory}/patroni.backup");

like($old->ctl(qw(edit-config --force --set backup=null)), qr/^0 /, '... and turned off');
like($old->ctl(qw(backup list)), qr/^1 .*backups are not enabled/s, '"backup list" then fails, although the node has saved the section');
$old->stop;

my $new = PatroniCluster->new('new', members => 2, config => sub {
	my ($node, $config) = @_;

	$config->{scope} = $node->{cluster}{scope} = $lost->{scope};
	$config->{postgresql}{parameters}{unix_socket_directories} = $node->{cluster}{sockets};
	$config->{bootstrap}{attach_only} = JSON::PP::true;
	PatroniCluster::spew("$node->{directory}/patroni.backup", $saved);
});
my ($first, $second) = $new->nodes;

$new->start_etcd;
$_->start for $first, $second;
$new->wait_for('the members are registered', sub { 2 == grep { $new->key("members/$_->{name}") } $first, $second });
like($first->ctl(qw(backup list)), qr/^0 .*\| full /s, 'new hosts list the backups');
is($first->ctl(qw(backup key)), $key, '... print the passphrase');
like($first->ctl(qw(backup verify)), qr/^0 (?=.*this cluster has no backup).*Success/s, '... and verify the newest backup');
like($first->ctl(qw(restore --latest)), qr/^1 .*New primary: $first->{name}/s, 'a restore is planned, but not confirmed');
is(join(' ', grep { $new->key($_) } qw(config initialize backup)), '', 'none of that has written to the DCS');

like($first->ctl(qw(restore --force --name missing)), qr/^1 .*target is not in the WAL/s, 'a wrong target is refused');
like($first->ctl(qw(restore --force --latest)), qr/^0 .*Success/s, 'the cluster is restored');
$first->sql('INSERT INTO t VALUES (2)');
$new->is_soon(sub { ($second->try_sql('SELECT count(*) FROM t'))[1] }, 2, 'it has the data, accepts writes and replicates them');

# The hosts lose their volumes and the DCS its keys.  They may bootstrap, but have had data.
$new->wait_for('the nodes have their markers', sub { 2 == (() = glob "{$first->{directory},$second->{directory}}/data-*.initialized") });
for my $node ($second, $first)
{
	$node->stop;
	PatroniCluster::remove_tree($node->{data_directory});
	delete $node->{config}{bootstrap}{attach_only};
	$node->write_config;
}
$new->delete_key($_) for qw(initialize config status history leader promotions roster rolling sync backup);
$_->start for $first, $second;
$first->soon_logs('the log names the restore', qr/not running initdb.*patroni_ctl restore --latest/s);
$new->wait_for('the members are registered', sub { 2 == grep { $new->key("members/$_->{name}") } $first, $second });
like($first->ctl(qw(restore --force --latest)), qr/^0 .*Success: the cluster is restored$/ms, 'members that must not run initdb are restored');
is($second->sql('SELECT count(*) > 0 FROM t'), 't', '... with the data');

done_testing();
