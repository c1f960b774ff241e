# A node stays the same one: after a reboot within ttl it keeps its lease, and with another address it joins again.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# long enough for a host to come up, also on a busy machine
my $cluster = PatroniCluster->new('same', members => 2, dcs => { ttl => 30, loop_wait => 1 },
	parameters => { autovacuum => 'off' });
my ($leader, $standby) = $cluster->nodes;
$cluster->start;

sub created
{
	my ($key) = @_;
	my $answer = $cluster->etcd_call('kv/range', { key => MIME::Base64::encode_base64("/service/$cluster->{scope}/$key", '') });
	return $answer->{kvs} ? $answer->{kvs}[0]{create_revision} : 'none';
}

my $created = created('leader');
my $id = PatroniCluster::slurp("$leader->{data_directory}.patroni-node");
like($id, qr/^[0-9a-f]{32}\n$/, 'a node has an id beside its data directory');
is($cluster->key_json('members/node1')->{node_id} . "\n", $id, 'which is in its member key');

# --- the host loses its power, and what it had in memory ---

# The WAL ends with a segment switch, as after a base backup or archive_timeout.
# pg_waldump stops differently with and without a file for the next segment.
for my $next_file ('missing', 'empty')
{
	$leader->sql("SELECT pg_logical_emit_message(true, 'last', ''); SELECT pg_switch_wal()");
	my ($end, $next) = split /\|/, $leader->sql("SELECT lsn - '0/0', pg_walfile_name(lsn + 1) FROM pg_current_wal_lsn() AS lsn");
	my $path = "$leader->{data_directory}/pg_wal/$next";

	$cluster->wait_for('the DCS has the position', sub { $cluster->key_json('members/node1')->{xlog_location} >= $end });
	$standby->freeze('all');	# it would take over, as it may
	$leader->kill9;
	unlink '/dev/shm' . $leader->page_name;
	if ($next_file eq 'empty')
	{
		# many, because pg_waldump may read the first file in the order of the directory
		my @files = ($path, map { $path =~ s/..\z/sprintf('%02X', $_)/er } 32 .. 127);

		system('truncate', '--size=16M', @files) == 0 or die "could not create $path";
	}
	elsif (-e $path && PatroniCluster::slurp($path) !~ /[^\0]/) { unlink $path or die "could not remove $path: $!"; }
	$leader->start;
	$cluster->wait_for('the leader is back', sub { $leader->rest('/primary')->{status} == 200 });
	is(created('leader'), $created, "next WAL file $next_file: its leader key was kept");
	$standby->thaw;
	$cluster->wait_until_streaming;
}
is(PatroniCluster::slurp("$leader->{data_directory}.patroni-node"), $id, 'it has its id still');

# --- the standby's disk goes to another machine: other address, other path ---

$standby->kill9;
my $moved = $cluster->add_node('node3');
$moved->{config}{name} = $standby->{name};
$moved->{config}{postgresql}{authentication} = $standby->{config}{postgresql}{authentication};
$moved->write_config;
rename $standby->{data_directory}, $moved->{data_directory} or die $!;
rename "$standby->{data_directory}.patroni-node", "$moved->{data_directory}.patroni-node" or die $!;
$moved->start;
$moved->wait_for_log(qr/waiting for the previous member key of this name to expire/);
$cluster->wait_for('it is a member again', sub { $moved->rest('/replica')->{status} == 200 }, timeout => 240);
is($cluster->key_json("members/$standby->{name}")->{api_url}, "$cluster->{scheme}://$moved->{host}:$moved->{rest_port}/patroni",
	'at its new address');
is($leader->rest('/primary')->{status}, 200, 'the leader leads');

# --- it is rebuilt without data, and its former key cannot expire because the DCS is down ---

my $offset = $standby->log_size;

$moved->kill9;
$standby->start;
$standby->wait_for_log(qr/waiting for the previous member key of this name to expire/, $offset);
$cluster->stop_etcd;
my $until_us = PatroniCluster::now_us() + 75e6;

$cluster->wait_for('more than twice ttl has passed', sub { PatroniCluster::now_us() > $until_us }, timeout => 240, every_ms => 1000);
unlike($standby->log_text($offset), qr/there is already a member/, 'an outage of the DCS is not taken for another node that renews the key');
$cluster->start_etcd;
$cluster->soon('it is a member again when the DCS has returned', qr/:$standby->{rest_port}\b/, sub { ($cluster->key_json("members/$standby->{name}") // {})->{api_url} }, timeout => 240);

done_testing();
