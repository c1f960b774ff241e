# Scripts hear of starts, stops, restarts, reloads and changes of the role, with the arguments that Patroni gives them.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('callbacks', members => 2, dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;
	my $script = "$node->{directory}/callback";

	PatroniCluster::spew($script, qq{#!/bin/sh\n[ "\$2" != on_stop ] || sleep 0.5\necho "\$@" >> $node->{directory}/heard\n});
	chmod 0755, $script;
	$config->{postgresql}{callbacks} = { map { $_ => "$script 'an argument'" }
		qw(on_start on_stop on_restart on_reload on_role_change) };
});
my ($one, $two) = $cluster->nodes;

# Each event is waited for before the next begins: that would end a script that still runs.
sub hears
{
	my ($node, $event, $when) = @_;
	my $file = "$node->{directory}/heard";

	$cluster->soon("$when: $event", sub {
		-e $file && PatroniCluster::slurp($file) =~ /^an argument $event \Q$cluster->{scope}\E$/m });
	unlink $file;
}

$cluster->start_etcd;
$one->start;
$cluster->wait_for_leader;
hears($one, 'on_start primary', 'a new cluster');
$two->start;
hears($two, 'on_start replica', 'a new standby');
$cluster->wait_until_streaming;

$one->sql("SELECT patroni.restart('$two->{name}')");
hears($two, 'on_restart replica', 'a restart');
$cluster->wait_until_streaming;

$one->reload;
hears($one, 'on_reload primary', 'a reload');

$cluster->switch_to($two);
hears($two, 'on_role_change primary', 'a switchover, here');
hears($one, "on_stop primary $cluster->{scope}\\nan argument on_role_change replica", 'the script of on_stop may end before the next call');

$one->stop_server('immediate');
hears($one, 'on_start replica', 'a start after a crash');

$cluster->settle;
$two->{config}{compat_version} = '3.0.2';
$two->reconfigure;
hears($two, 'on_reload master', 'the word of Patroni 3');
like($two->rest('/metrics')->{content}, qr/^patroni_master[{].* 1$/m, 'and its metric');
$two->stop;
hears($two, 'on_stop master', 'a stop that hands the leader lock over');

done_testing();
