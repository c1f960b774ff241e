# Life::Witness: two members and a witness node, from "setup".

package Life::Witness;

use strict;
use warnings;
use parent 'Life::Setup';

sub setup_options { my ($self, $host) = @_; return (grep { $_ == $host } $self->members) ? '' : ' --witness'; }

sub create
{
	my ($self) = @_;

	$self->{groups} = [ [ 1, 2 ] ];
	return $self->quick_start(1 .. 3);
}

1;
