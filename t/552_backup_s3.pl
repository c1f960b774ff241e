# Backups in S3, on SeaweedFS.  The access key reaches a member that is added later, and is never in the DCS or a log.
#
# PATRONI_TEST_LONG=1 also verifies, and replaces the key.

use strict;
use warnings;

use Backups qw(ctl small_wal);
use ManualPage;
use PatroniCluster;
use Test::More;
use Text::ParseWords qw(shellwords);

plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');
plan skip_all => 'SeaweedFS is not installed' unless PatroniCluster::program('weed');

my $cluster = PatroniCluster->new('s3', members => 2, dcs => { LONG_LEASE }, config => \&small_wal);
my ($one, $two) = $cluster->nodes;
my %secrets = (first => 'the/first+Secret=', second => 'the/second+Secret=');
my $directory = PatroniCluster::make_directory("$cluster->{base}/weed");
my $certificate = PatroniCluster::make_certificate("$directory/s3", '127.0.0.1,DNS:localhost');
my %ports = map { $_ => PatroniCluster::free_port() } map { ("$_.port", "$_.port.grpc") } qw(master volume filer s3);
my $endpoint = "localhost:$ports{'s3.port'}";

sub enable
{
	my ($id, $secret) = @_;
	my (undef, @words) = shellwords(ManualPage->new('docs/backup-restore.md', 15)->fetch('Using S3', 'patroni_ctl'));
	local @ENV{qw(AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY)} = ($id, $secret);

	$words[-1] =~ s/endpoint=[^&]+/endpoint=$endpoint&uri_style=path&ca_file=$certificate.crt/ or die "the page's URL has no endpoint\n";
	return ctl($one, @words, '--force');
}

sub s3_put
{
	my ($path) = @_;
	my ($status) = PatroniCluster::run_command([ qw(curl -sf --noproxy * -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD),
			'--cacert', "$certificate.crt", '-u', "first:$secrets{first}", "https://$endpoint/$path" ]);

	return $status == 0;
}

sub conf_of { my ($node) = @_; return "$node->{directory}/pgbackrest-test-s3-$node->{port}/pgbackrest.conf"; }

PatroniCluster::spew("$directory/s3.json", JSON::PP::encode_json({ identities =>
	[ { name => 'test', actions => ['Admin'], credentials => [ map { { accessKey => $_, secretKey => $secrets{$_} } } keys %secrets ] } ] }));
$cluster->run_beside(weed => [ 'weed', "-logdir=$directory", qw(server -ip=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=30),
		qw(-volume.preStopSeconds=0 -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0), "-dir=$directory", "-s3.config=$directory/s3.json",
		"-s3.cert.file=$certificate.crt", "-s3.key.file=$certificate.key", (map { "-$_.localSocket=$directory/$_.sock" } qw(s3 filer)), map { "-$_=$ports{$_}" } keys %ports ]);
$cluster->start($one);
$one->sql('CREATE TABLE t AS SELECT generate_series(1, 1000) AS id');
$cluster->wait_for('SeaweedFS creates the bucket', sub { s3_put('backups') }, every_ms => 500);

like(enable('first', ''), qr/^1 .*access key for S3 is missing/s, 'a key is required');
like(enable('first', 'wrong'), qr/^1 .*403/s, 'a wrong one is refused');
$one->sql("ALTER SYSTEM SET archive_command = 'true'");
$one->sql('SELECT pg_reload_conf()');
like(enable(%secrets{'first'}), qr/^1 .*"node1" could not use the repository: archive_command/s, 'an existing archive_command is not replaced');
ok(!$cluster->key_json('config')->{backup}, 'the configuration is unchanged');
$one->sql('ALTER SYSTEM RESET archive_command');
$one->sql('SELECT pg_reload_conf()');
like(enable(%secrets{'first'}), qr/^0 .*Success: backup \S+F is complete/s, 'backups to S3 are enabled');
ok($one->wait_for_log(qr/this cluster now owns the backup repository/), '... and the owner is recorded there');

$two->start;
$cluster->wait_until_streaming;
like($two->log_text, qr/cloning backup \S+ from the repository.*restored log file/s, 'a new member is cloned from S3');
is($two->sql('SELECT count(*) FROM t'), 1000, '... and has the data');
is((stat conf_of($two))[2] & oct 777, oct 600, 'the file with the key is private');
$cluster->is_soon(sub {
	my (undef, $record) = PatroniCluster::run_command([ PatroniCluster::as_user(), 'pgbackrest', '--config=' . conf_of($two), 'repo-get', "backup/$cluster->{scope}/patroni_bgw.owner" ]);

	return scalar keys %{ JSON::PP::decode_json($record)->{members} };
}, 2, 'both members may archive');
$cluster->is_soon(sub { -e "$two->{directory}/patroni.backup" }, 1, '... and both record the repository');

if ($ENV{PATRONI_TEST_LONG})
{
	$two->stop;
	like(enable(%secrets{'second'}), qr/^0 (?!.*rolling restart).*Success: backup \S+I/s, 'the key is replaced without a restart');
	$two->start;
	$cluster->is_soon(sub { (PatroniCluster::slurp(conf_of($two)) =~ /key-secret=(.*)/)[0] }, $secrets{second}, '... also on a member that was down');
	like(ctl($two, qw(backup verify)), qr/^0 /, 'the backup is verified');
}
unlike(join('', (map { $cluster->key($_) } qw(config backup)), PatroniCluster::slurp("$one->{directory}/patroni.backup"),
		map { $_->log_text . $_->rest('/overview')->{content} } $one, $two), qr/\+Secret/, 'no secret is in the DCS, the copy, a log or the REST API');
done_testing();
