# Where the log goes and what its lines look like is as the configuration says.

use strict;
use warnings;

use JSON::PP;
use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('log', members => 1, config => sub {
	my ($node, $config) = @_;

	$config->{log} = { dir => PatroniCluster::make_directory("$node->{directory}/log"), mode => '0640',
		format => '%(asctime)s|%(levelname)-7s|%(message)s' };
});
my ($node) = $cluster->nodes;
my $file = "$node->{directory}/log/patroni.log";
my $line = qr/\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\|/;

sub records { return split /\n/, -e $file ? PatroniCluster::slurp($file) : ''; }

$cluster->start;
$cluster->wait_for('the log tells who leads', sub { grep { /^${line}INFO   \|.*acquired the leader lock/ } records() });
is(scalar(grep { !/^$line/ } records()), 0, 'each line has the look that was asked for');
is((stat $file)[2] & 0777, 0640, 'and the file its permissions');
like($node->log_text, qr/logging continues in directory "\Q$node->{directory}\E/, 'standard error says where it is');
unlike($node->log_text, qr/starting patroni_supervisor/, 'and no more');

# A reload changes it, and a file that was moved away is made anew.
rename $file, "$file.moved" or die $!;
$node->{config}{log} = { %{ $node->{config}{log} }, type => 'json', format => ['levelname', { message => 'text' }] };
$node->reconfigure;
$cluster->wait_for('the reload is logged', sub { grep { /reloaded the configuration/ } records() });
my @after_reload = records();
shift @after_reload until $after_reload[0] =~ /reloaded the configuration/;
is(scalar(grep { !eval { JSON::PP->new->decode($_)->{text} } } @after_reload), 0, 'JSON in each line')
	or diag(join "\n", records());

# One part says more than the others.
$node->{config}{log} = { %{ $node->{config}{log} }, level => 'ERROR', loggers => { 'patroni.ha' => 'INFO' } };
$node->write_config;
$node->stop;
unlink $file;
$node->start;
$cluster->wait_for('decisions are logged', sub { grep { /Rule / } records() });
is(scalar(grep { /starting patroni_supervisor/ } records()), 0, 'a logger has a level of its own');

# Back to standard error.
my $offset = $node->log_size;
delete $node->{config}{log};
$node->reconfigure;
$cluster->wait_for('the process that wrote the file has ended', sub { !grep { /patroni_log/ } map {
	-e "/proc/$_/comm" ? PatroniCluster::slurp("/proc/$_/comm") : '' } PatroniCluster::process_tree($node->{supervisor_pid}) });
$node->stop;
like($node->log_text($offset), qr/ LOG:  /, 'without the section the log is on standard error again');

done_testing();
