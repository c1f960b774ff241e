# An etcd that serves version 2 of its API.

package Store::Etcd2;

use strict;
use warnings;
use parent 'Store';

sub url { my ($self, $name) = @_; return 'http://127.0.0.1:' . $self->port($name // 'client'); }
sub section { my ($self) = @_; return etcd => { url => $self->url }; }

sub start
{
	my ($self) = @_;
	my ($client, $peer) = map { $self->url($_) } qw(client peer);

	$self->run('store', $self->{clock} ? $self->{clock}->words : (), qw(etcd --enable-v2 --logger=zap --log-level=error), "--data-dir=$self->{directory}/data", "--initial-cluster=default=$peer",
		"--listen-client-urls=$client", "--advertise-client-urls=$client", "--listen-peer-urls=$peer", "--initial-advertise-peer-urls=$peer");
	$self->{cluster}->wait_for('etcd serves', sub { $self->http(GET => "$client/v2/keys?quorum=true") }, every_ms => 100);
}

sub get
{
	my ($self, $key) = @_;

	return ($self->http(GET => $self->url . '/v2/keys' . $self->path($key)) // {})->{node}{value};
}

sub put
{
	my ($self, $key, $value) = @_;

	return $self->http(defined $value ? 'PUT' : 'DELETE', $self->url . '/v2/keys' . $self->path($key), undef,
		defined $value ? ('--data-urlencode', "value=$value") : ());
}

1;
