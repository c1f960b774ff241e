# S3Server: SeaweedFS with the bucket "backups", which the nodes of a cluster can reach.

package S3Server;

use strict;
use warnings;

use Carp qw(croak);
use PatroniCluster;

# %secrets are the access keys by their IDs.
sub start
{
	my ($class, $cluster, %secrets) = @_;
	my $host = $cluster->{is_namespaced} ? "$cluster->{subnet}.0.1" : '127.0.0.1';
	my $directory = PatroniCluster::make_directory("$cluster->{base}/weed");
	my $certificate = PatroniCluster::make_certificate("$directory/s3", "$host,DNS:$host");    # pgBackRest 2.45 compares only DNS names
	my %ports = map { $_ => PatroniCluster::free_port() } map { ("$_.port", "$_.port.grpc") } qw(master volume filer s3);
	my $self = bless { cluster => $cluster, endpoint => "$host:$ports{'s3.port'}", ca => "$certificate.crt", config => "$directory/s3.json" }, $class;

	$self->{command} = [ 'weed', "-logdir=$directory", 'server', "-ip=$host", qw(-master.telemetry=false -master.volumeSizeLimitMB=64 -volume.max=200),
			qw(-volume.preStopSeconds=0 -volume.minFreeSpace=0 -s3 -s3.port.iceberg=0), "-dir=$directory", "-s3.config=$directory/s3.json",
			"-s3.cert.file=$certificate.crt", "-s3.key.file=$certificate.key", (map { "-$_.localSocket=$directory/$_.sock" } qw(s3 filer)),
			map { "-$_=$ports{$_}" } keys %ports ];
	$self->run(%secrets);
	$cluster->wait_for('SeaweedFS creates the bucket', sub { defined $self->request('', qw(-X PUT)) }, every_ms => 500);
	return $self;
}

sub run
{
	my ($self, %secrets) = @_;
	my ($id) = sort keys %secrets;

	$self->{login} = "$id:$secrets{$id}";
	PatroniCluster::spew($self->{config}, JSON::PP::encode_json({ identities =>
		[ { name => 'test', actions => ['Admin'], credentials => [ map { { accessKey => $_, secretKey => $secrets{$_} } } keys %secrets ] } ],
		kms => { default_provider => 'test', providers => { test => { type => 'local', enableOnDemandCreate => JSON::PP::true } } } }));
	local @ENV{qw(no_proxy NO_PROXY)} = ('*', '*');
	return $self->{cluster}->run_beside(weed => $self->{command});
}

# Revoke all access keys, and accept these.
sub replace_keys
{
	my ($self, %secrets) = @_;

	$self->{cluster}->stop_beside('weed');
	$self->run(%secrets);
	return $self->{cluster}->wait_for('SeaweedFS serves its objects again', sub { eval { $self->objects } }, every_ms => 500);
}

# The parameters of a repository's URL, without the region.
sub parameters
{
	my ($self) = @_;

	return "endpoint=$self->{endpoint}&uri_style=path&ca_file=$self->{ca}";
}

# What curl prints for a path in the bucket; undef on failure.
sub request
{
	my ($self, $path, @options) = @_;
	my ($status, $out) = PatroniCluster::run_command([ qw(curl -sf --noproxy * --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD),
			@options, '--cacert', $self->{ca}, '-u', $self->{login}, "https://$self->{endpoint}/backups$path" ]);

	return $status == 0 ? $out : undef;
}

# The contents of all objects by their names.
sub objects
{
	my ($self) = @_;
	my $listing = $self->request('') // '';

	croak 'could not list the whole bucket' if $listing !~ /<IsTruncated>false/;
	return { map { $_ => $self->request("/$_") // croak "could not read $_" } $listing =~ m{<Key>([^<]*[^/<])</Key>}g };
}

1;
