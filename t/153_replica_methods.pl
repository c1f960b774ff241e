# Data is removed only when a copy can be made: a method that fails half-way has
# a successor, one with keep_data gets the old files, and without any that can be
# run nothing is touched.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('methods', members => 2, dcs => { ttl => 20 });
my ($leader, $standby) = $cluster->nodes;

sub script
{
	my ($name, $text) = @_;
	my $path = "$cluster->{base}/$name method";

	PatroniCluster::spew($path, "#!/bin/sh\n$text");
	chmod 0755, $path;
	return "'$path'";
}

sub use_methods
{
	my (@names) = @_;

	$standby->{config}{postgresql}{create_replica_methods} = [@names];
	$standby->write_config;
}

# The supervisor knows them before it is asked for anything.
sub reload
{
	my $offset = $standby->log_size;

	$standby->reload;
	$standby->wait_for_log(qr/reloaded the configuration/, $offset);
}

my $data = $standby->{data_directory};
my $postgresql = $standby->{config}{postgresql};
$postgresql->{half} = { no_params => JSON::PP::true, command => script('half',
		"mkdir '$data' && mkdir '$data/base' && echo 15 > '$data/PG_VERSION' && exit 3\n") };
$postgresql->{pgpass} = "$standby->{directory}/not/there/pgpass";
use_methods(qw(half basebackup));
$cluster->start_etcd;
$leader->start;
$cluster->wait_for_leader;
$leader->wait_for_sql("SELECT count(*) = 1 FROM pg_extension WHERE extname = 'patroni_bgw'");
$standby->start;
$cluster->wait_until_streaming;
like($standby->log_text, qr/method "half": .* exit code 3/, 'a method failed half-way');
like($standby->log_text, qr/base backup completed in/, 'and the next one made the copy');
ok(-s $postgresql->{pgpass}, 'the missing directories of the password file are created');

# The program of the only method is not installed.
$postgresql->{gone} = { command => "$cluster->{base}/not installed" };
use_methods('gone');
reload();
my $inode = (stat "$data/PG_VERSION")[1];
my $offset = $standby->log_size;
$leader->sql("SELECT patroni.reinitialize('$standby->{name}')");
$standby->wait_for_log(qr/replacement of the data directory (completed|failed)/, $offset);
like($standby->log_text($offset), qr/keeping the data directory until a base backup can start: program ".*" of method "gone" cannot be executed/,
	'without a method that can be run nothing is removed, and the log says why');
$cluster->wait_until_streaming;
is((stat "$data/PG_VERSION")[1], $inode, 'the member goes on with the data that it had');

# keep_data: the method makes a copy out of what is there.
$postgresql->{delta} = { no_params => JSON::PP::true, keep_data => JSON::PP::true, command => script('delta',
		"test -s '$data/global/pg_control' && ls -i '$data/PG_VERSION' > '$cluster->{base}/seen'\nexit 4\n") };
use_methods(qw(delta basebackup));
reload();
$offset = $standby->log_size;
$leader->sql("SELECT patroni.reinitialize('$standby->{name}')");
$standby->wait_for_log(qr/base backup completed in/, $offset);
$cluster->wait_until_streaming;
like(PatroniCluster::slurp("$cluster->{base}/seen"), qr/^$inode /, 'a method with keep_data finds the old files');
$cluster->wait_until_replayed;
is($standby->sql('SELECT pg_is_in_recovery()'), 't', 'when it fails the next one replaces them');

done_testing();
