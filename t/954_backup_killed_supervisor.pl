# pgBackRest's workers do not outlive a supervisor that is killed during a backup.  They would hold the
# backup's lock until they have finished their files, and the next supervisor could not take a backup.

use strict;
use warnings;

use Backups qw(small_wal wait_for_backups);
use PatroniCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $cluster = PatroniCluster->new('killed', members => 1, config => sub {
	my ($node, $config) = @_;

	$config->{bootstrap}{dcs}{backup} = { repository => PatroniCluster::make_directory("$node->{cluster}{base}/repository"), interval => 0 };
	small_wal(@_);
});
my ($node) = $cluster->nodes;
my $endless = "$node->{data_directory}/endless";
my $n_backups = 1;

sub readers
{
	return map { m{^/proc/(\d+)} } grep { (readlink($_) // '') =~ /^\Q$endless\E/ } glob '/proc/[0-9]*/fd/*';
}

$cluster->start;
wait_for_backups($cluster, $n_backups);
for my $parallel (qw(false true))
{
	like($node->ctl(qw(edit-config --force --set), "backup.parallel=$parallel"), qr/^0 /, "backup.parallel is $parallel");
	PatroniCluster::spew($endless, '');
	truncate($endless, 2**40) or die "could not extend $endless: $!\n";
	like($node->ctl(qw(backup now --full --no-wait)), qr/^0 /, 'a backup is requested');
	$cluster->wait_for('a worker reads the sparse file', sub { scalar readers() });
	$node->kill9_part('supervisor');
	$cluster->is_soon(sub { join ' ', readers() }, '', 'the worker ends with the supervisor');
	kill 'KILL', readers();
	unlink $endless or die "could not remove $endless: $!\n";
	my $offset = $node->log_size;

	$node->start;
	wait_for_backups($cluster, ++$n_backups);
	unlike($node->log_text($offset), qr/could not take a backup/, 'the next supervisor takes the backup at its first attempt');
}
done_testing();
