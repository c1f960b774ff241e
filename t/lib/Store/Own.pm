# The cluster's own store: patroni_store beside each node.  With namespaces their files are equal but for paths.

package Store::Own;

use strict;
use warnings;
use parent 'Store';

use MIME::Base64;

use constant PASSWORD => 'a secret of the store';

sub front { return 'store-node1'; }
sub data { my ($self, $node) = @_; return "$self->{directory}/$node->{name}"; }

# The file that records that this node has had etcd data.
sub marker
{
	my ($self, $node) = @_;

	return "$node->{directory}/etcd-" . $self->peer($node->{number}) . '.initialized';
}

sub host
{
	my ($self, $number) = @_;

	return $self->{cluster}{is_namespaced} ? "$self->{cluster}{subnet}.$number.2" : "127.0.0.$number";
}

sub peer { my ($self, $number) = @_; return $self->host($number) . ':' . $self->port('peer'); }

# The numbers of the nodes that run patroni_store; a test can set {voters}.
sub voters { my ($self) = @_; return @{ $self->{voters} // [ 1 .. 3 ] }; }

sub section
{
	my ($self, $node) = @_;
	my @peers = map { $self->peer($_) } $self->voters;
	my $own = $self->peer($node->{number});
	my %raft = (password => $self->{password} // PASSWORD, data_dir => $self->data($node), client_port_offset => $self->port('client') - $self->port('peer'),
		map { (min_timeout => $_ / 1000) } $self->{cluster}{option}{election_ms} // ());

	return members => \@peers, raft => \%raft if $self->{cluster}{is_namespaced};
	return raft => { %raft, (map { (self_addr => $_) } grep { $_ eq $own } @peers), partner_addrs => [ grep { $_ ne $own } @peers ] };
}

sub write_file
{
	my ($self, $node) = @_;
	my $file = "$node->{directory}/store.yml";

	PatroniCluster::spew($file, PatroniCluster::yaml({ $self->section($node) }));
	return $file;
}

# @environment: words like "PATH=...".
sub start_on
{
	my ($self, $node, @environment) = @_;

	return if $self->{cluster}{beside}{"store-$node->{name}"};
	return $self->{cluster}->run_beside("store-$node->{name}",
		[ $node->{clock} ? $node->{clock}->words : (), 'env', @environment, 'patroni_store', $self->write_file($node) ], in => $node->{name});
}

# Exit status and output of "patroni_ctl store".
sub ctl
{
	my ($self, @words) = @_;
	my ($status, $out, $err) = $self->{cluster}->patroni_ctl({ config => ($self->{cluster}->nodes)[0]{directory} . '/store.yml' }, 'store', @words);

	return $status, "$out\n$err";
}

sub start
{
	my ($self) = @_;

	$self->start_on($_) for ($self->{cluster}->nodes)[ map { $_ - 1 } $self->voters ];
	$self->{cluster}->wait_for('all servers of the store vote', sub { ($self->ctl)[0] == 0 }, every_ms => 500);
}

sub call
{
	my ($self, $path, $body) = @_;

	$self->{order} //= [ ($self->{cluster}->nodes)[ 0 .. 2 ] ];
	for (1 .. 3)
	{
		my $node = $self->{order}[0];
		my $client = $self->{clients}{ $node->{name} } //= PatroniCluster::store_client($self->data($node), 2);
		my $response = $client->post('https://' . $self->host($node->{number}) . ':' . $self->port('client') . "/v3/$path",
			{ content => JSON::PP::encode_json($body) });

		return JSON::PP::decode_json($response->{content}) if $response->{success};
		push @{ $self->{order} }, shift @{ $self->{order} };
	}
	return;
}

# etcd's members as "peer address=ID", sorted; a learner has a "?" after its ID.
sub members
{
	my ($self) = @_;
	my $list = $self->{cluster}->wait_for('etcd lists its members', sub { $self->call('cluster/member/list', {}) });

	return join ' ', sort map { ($_->{peerURLs}[0] =~ s{^https://}{}r) . "=$_->{ID}" . ($_->{isLearner} ? '?' : '') } @{ $list->{members} };
}

sub get
{
	my ($self, $key) = @_;
	my $found = ($self->call('kv/range', { key => encode_base64($self->path($key), '') }) // {})->{kvs} or return;

	return decode_base64($found->[0]{value} // '');
}

sub put
{
	my ($self, $key, $value) = @_;

	return $self->call(defined $value ? 'kv/put' : 'kv/deleterange',
		{ key => encode_base64($self->path($key), ''), defined $value ? (value => encode_base64($value, '')) : () });
}

1;
