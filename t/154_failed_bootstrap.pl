# A new cluster whose post_bootstrap script fails is given up: the script runs
# once, its data is kept, and others may try.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

delete $ENV{TEST_INITDB_ONCE};

my $cluster = PatroniCluster->new('bootstrap', members => 1, dcs => { ttl => 20 });
my ($node) = $cluster->nodes;
my $script = "$cluster->{base}/set up.sh";

sub write_script
{
	my ($status) = @_;

	PatroniCluster::spew($script, "#!/bin/sh\necho run >> '$cluster->{base}/runs'\necho 'could not find the schema' >&2\nexit $status\n");
	chmod 0755, $script;
}

# A key that is left from a cluster that nobody has any more.
$cluster->start_etcd;
$cluster->put_key('initialize', '7123456789012345678');
write_script(7);
$node->{config}{bootstrap}{post_bootstrap} = "'$script'";
# the system's locale is that of the databases, as with initdb by hand
$node->{config}{bootstrap}{initdb} = ['data-checksums'];
$node->write_config;
my %environment = (LANG => 'C.UTF-8', LC_ALL => '');
$node->start(environment => \%environment);
$node->soon_logs('with a left-over key "initialize" the log names it, and the command that helps', qr/but the cluster is initialized.*patroni_ctl remove/);
$cluster->delete_key('initialize');

is($node->wait_for_exit, 3, 'when the script fails the supervisor ends');
is(PatroniCluster::slurp("$cluster->{base}/runs"), "run\n", 'the script was run once');
like($node->log_text, qr/post-bootstrap failed: .*exit code 7: could not find the schema/, 'the log says what it said');
ok(-s "$node->{data_directory}.failed/global/pg_control", 'the data is kept');
ok(!-e "$node->{data_directory}/PG_VERSION", 'and not used');
is($cluster->key('initialize'), undef, 'others may create the cluster');
is($cluster->key('leader'), undef, 'nobody leads');

write_script(0);
$node->start(environment => \%environment);
$cluster->wait_for_leader;
$cluster->soon('with a script that works there is a cluster', sub { ($cluster->key('initialize') // '') ne '' });
is($node->sql("SELECT pg_encoding_to_char(encoding), datcollate, datctype FROM pg_database WHERE datname = 'postgres'"),
	'UTF8|C.UTF-8|C.UTF-8', 'its databases have the locale of the system');
is($node->sql('SHOW lc_messages'), 'C.UTF-8', 'so have its messages');

done_testing();
