# The cluster's own store: patroni_store beside each node.  With namespaces their files are equal but for paths.

package Store::Own;

use strict;
use warnings;
use parent 'Store';

use MIME::Base64;

use constant PASSWORD => 'a secret of the store';

sub front { return 'store-node1'; }
sub data { my ($self, $node) = @_; return "$self->{directory}/$node->{name}"; }

sub host
{
	my ($self, $number) = @_;

	return $self->{cluster}{is_namespaced} ? "$self->{cluster}{subnet}.$number.2" : "127.0.0.$number";
}

sub section
{
	my ($self, $node) = @_;
	my @peers = map { $self->host($_) . ':' . $self->port('peer') } 1 .. 3;
	my %raft = (password => $self->{password} // PASSWORD, data_dir => $self->data($node), client_port_offset => $self->port('client') - $self->port('peer'));

	return members => \@peers, raft => \%raft if $self->{cluster}{is_namespaced};
	return raft => { %raft, self_addr => splice(@peers, $node->{number} - 1, 1), partner_addrs => \@peers };
}

sub start_on
{
	my ($self, $node) = @_;
	my $file = "$node->{directory}/store.yml";

	return if $self->{cluster}{beside}{"store-$node->{name}"};
	PatroniCluster::spew($file, PatroniCluster::yaml({ $self->section($node) }));
	$self->{cluster}->run_beside("store-$node->{name}", [ $node->{clock} ? $node->{clock}->words : (), 'patroni_store', $file ], in => $node->{name});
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

	$self->start_on($_) for ($self->{cluster}->nodes)[ 0 .. 2 ];
	$self->{cluster}->wait_for('all servers of the store vote', sub { ($self->ctl)[0] == 0 }, every_ms => 500);
}

sub call
{
	my ($self, $path, $body) = @_;

	$self->{order} //= [ ($self->{cluster}->nodes)[ 0 .. 2 ] ];
	for (1 .. 3)
	{
		my $node = $self->{order}[0];
		my $data = $self->data($node);
		my $answer = $self->http(POST => 'https://' . $self->host($node->{number}) . ':' . $self->port('client') . "/v3/$path", $body,
			'--max-time', 2, '--cacert', "$data/ca.crt", '--cert', "$data/node.crt", '--key', "$data/node.key");

		return $answer if $answer;
		push @{ $self->{order} }, shift @{ $self->{order} };
	}
	return;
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
