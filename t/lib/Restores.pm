# Restores: what the tests of "patroni_ctl restore" share.

package Restores;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(add_gates backed_up_cluster kept_on time_on);

use Backups qw(small_wal wait_for_backups);
use PatroniCluster;

# For the members that start afterwards.  While the file {gate} exists, the recovery creates {gate}.reached and waits.
# {gate}.fetch does the same to "pgbackrest restore", and {gate}.backup to "pgbackrest backup".
sub add_gates
{
	my ($cluster) = @_;
	my $bin = PatroniCluster::make_directory("$cluster->{base}/bin");
	my $real = PatroniCluster::program('pgbackrest');

	$cluster->{gate} = "$bin/gate";
	PatroniCluster::spew("$bin/pgbackrest", <<"END");
#!/bin/sh
hold() { while [ -e \$1 ]; do touch \$1.reached; sleep 0.2; done; }
[ ! -e patroni.restore.conf ] || hold $bin/gate
case " \$* " in *" backup "*) hold $bin/gate.backup ;; esac
case " \$* " in *" restore "*) ;; *) exec $real "\$@" ;; esac
$real "\$@" || exit
hold $bin/gate.fetch
END
	chmod 0755, "$bin/pgbackrest";
	$ENV{PATH} = "$bin:$ENV{PATH}";    ## no critic (RequireLocalizedPunctuationVars)
	return;
}

# A running cluster with gates, and with a backup in its {repository}.  The options are those of PatroniCluster.
sub backed_up_cluster
{
	my ($name, %option) = @_;
	my $cluster = PatroniCluster->new($name, dcs => { ttl => 20, loop_wait => 1, retry_timeout => 5 }, %option, config => sub {
		my ($node, $config) = @_;

		small_wal($node, $config);
		$config->{bootstrap}{dcs}{backup}{repository} = $node->{cluster}{repository} //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
		$config->{bootstrap}{dcs}{backup}{interval} = 0;
		$option{config}->($node, $config) if $option{config};
	});

	add_gates($cluster);
	if ($cluster->nodes > 1)
	{
		$cluster->start;
	}
	else
	{
		$cluster->start_etcd;
		$_->start for $cluster->nodes;
	}
	wait_for_backups($cluster, 1);
	return $cluster;
}

# The directories that restores have kept on a node.
sub kept_on
{
	my ($node) = @_;
	my @kept = glob "$node->{directory}/*.before-restore-*";

	return @kept;
}

# A target time.  The end of a backup is known only to the second, so it is in the next one.
sub time_on
{
	my ($node) = @_;

	return $node->sql('SELECT clock_timestamp() FROM pg_sleep(1)');
}

1;
