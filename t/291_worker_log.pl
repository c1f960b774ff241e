# The worker's messages reach the supervisor's log, in its format, and only once.

use strict;
use warnings;

use JSON::PP;
use PatroniCluster;
use Test::More;

# node1 logs JSON to a file.  node2 shares standard error with its server.  The server of node3 has a log collector.
my $cluster = PatroniCluster->new('worker_log', dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;

	$config->{log} = { dir => PatroniCluster::make_directory("$node->{directory}/log"), type => 'json', format => [qw(levelname message)] }
		if $node->{name} eq 'node1';
	$config->{postgresql}{parameters}{logging_collector} = 'on' if $node->{name} eq 'node3';
});
my ($json, $shared, $collected) = $cluster->nodes;

# How often the supervisor's log of a node has this text.
sub count
{
	my ($node, $pattern) = @_;

	return scalar grep { /$pattern/ } split /\n/, $node->log_text if $node != $json;
	return scalar grep { "$_->{levelname} $_->{message}" =~ $pattern }
		map { decode_json($_) } PatroniCluster::slurp("$node->{directory}/log/patroni.log") =~ /(.*)\n/g;
}

$cluster->start;
$cluster->wait_until_streaming;

for my $node ($cluster->standbys, $cluster->leader)
{
	my $before = count($node, qr/promoted to primary on timeline/);

	$cluster->switch_to($node);
	$cluster->wait_until_streaming;
	$cluster->is_soon(sub { count($node, qr/promoted to primary on timeline/) - $before }, 1, "$node->{name}: the promotion is logged once");
}

# A worker logs a warning when it cannot open the trace file.
sub provoke_warning
{
	my ($node, $name) = @_;

	$node->sql("ALTER SYSTEM SET patroni.trace_file = '$node->{directory}/missing/$name'");
	return $node->sql('SELECT pg_reload_conf()');
}

for my $node ($cluster->nodes)
{
	provoke_warning($node, 'first');
	$cluster->is_soon(sub { count($node, qr{WARNING.*missing/first}) }, 1, "$node->{name}: a warning is logged once");
}

# The worker does not wait for a supervisor that is stopped, and the message arrives later.
kill 'STOP', $json->{supervisor_pid};
provoke_warning($json, 'second');
$json->soon_logs('the server logs a warning while the supervisor is stopped', qr{WARNING.*missing/second});
kill 'CONT', $json->{supervisor_pid};
$cluster->is_soon(sub { count($json, qr{WARNING.*missing/second}) }, 1, 'the supervisor logs it when it continues');

$json->kill9_part('supervisor');
provoke_warning($json, 'third');
$json->wait_for_log(qr{WARNING.*missing/third});
$json->start;
$cluster->is_soon(sub { count($json, qr{WARNING.*missing/third}) }, 1, 'the next supervisor logs what the worker said meanwhile');
is(count($_, qr{WARNING.*missing/first}), 1, "$_->{name}: nothing is repeated") for $json, $shared, $collected;

done_testing();
