# Life::Clients: a writer and a logical consumer, which run on the client's host and keep their records in its /tmp.
#
# The writer is test/tools/writer.c, whose IDs only grow.  The consumer is pg_recvlogical.

package Life::Clients;

use strict;
use warnings;

use Carp qw(croak);
use List::Util qw(first);

use constant IDS_PER_WRITER => 100_000;

sub new { my ($class, $cluster) = @_; return bless { cluster => $cluster, n_writers => 0, discarded => {} }, $class; }
sub run { my ($self, @arguments) = @_; return $self->{cluster}->on($self->{cluster}->client, @arguments); }
sub wait_for { my ($self, @arguments) = @_; return $self->{cluster}->patiently(wait_for => @arguments); }
sub login { my ($self) = @_; return 'user=app password=secret connect_timeout=10 tcp_user_timeout=10000 dbname=' . $self->{cluster}->database; }

sub stop
{
	my ($self, $name) = @_;

	return $self->run("if [ -e /tmp/$name.pid ]; then kill -TERM -\$(cat /tmp/$name.pid) && rm /tmp/$name.pid; fi");
}

sub start
{
	my ($self, $name, $command) = @_;

	$self->stop($name);
	return $self->run("cat > /tmp/$name.sh; setsid sh /tmp/$name.sh < /dev/null >> /tmp/$name.log 2>&1 & echo \$! > /tmp/$name.pid", input => $command);
}

sub start_writer
{
	my ($self) = @_;
	my $first = ++$self->{n_writers} * IDS_PER_WRITER;
	my $servers = join ',', map { "$_:" . $self->{cluster}->port } $self->{cluster}->writer_addresses;

	return $self->start(writer => "exec writer -l /tmp/written.$first -f $first -i 500 -p 10000 -c 5000 -r 1000 '" . $self->login . "' $servers");
}

sub publisher
{
	my ($self) = @_;

	return q{'} . $self->login . ' port=' . $self->{cluster}->port . ' target_session_attrs=read-write host=' . join(',', $self->{cluster}->consumer_addresses) . q{'};
}

sub start_consumer
{
	my ($self) = @_;

	return $self->start(consumer => 'while :; do pg_recvlogical --start -S feed -F 1 -s 1 -f /tmp/consumed -d ' . $self->publisher . '; sleep 3; done');
}

sub drop_slot
{
	my ($self) = @_;
	my $psql = 'psql -XAt ' . $self->publisher;
	my $slot = q{FROM pg_replication_slots WHERE slot_name = 'feed'};

	$self->stop('consumer');
	$self->{cluster}->patiently(wait_for_output => 'the slot is not in use', qr/\A0 0/, $self->{cluster}->client, qq{$psql -c "SELECT count(*) $slot AND active"});
	return $self->run(qq{$psql -c "SELECT pg_drop_replication_slot(slot_name) $slot"});
}

# Initialize the consumer.  It must receive every row that is sent from now on.
sub subscribe
{
	my ($self) = @_;

	$self->drop_slot;
	$self->run('pg_recvlogical --create-slot -S feed -d ' . $self->publisher);
	$self->{subscribed_at} = $self->next_write;
	return $self->start_consumer;
}

# The acknowledged IDs in ascending order, without those that a restore was meant to discard.
sub written
{
	my ($self) = @_;
	my @ids = sort { $a <=> $b } $self->run('cat /tmp/written.* || true') =~ /^A (\d+) /mg;

	return grep { !$self->{discarded}{$_} } @ids;
}

# Wait for the acknowledgement of a row that is sent after this call, and return its ID.
sub next_write
{
	my ($self) = @_;
	my $count = $self->written;

	return $self->wait_for('the writer commits', sub { sleep 1; ($self->written)[ $count + 1 ] });
}

sub rows_on
{
	my ($self, $member) = @_;

	return map { $_ => 1 } ($self->{cluster}->try_sql($member, 'SELECT id FROM writes'))[1] =~ /^(\d+)$/mg;
}

# The cluster was restored to a time between the rows $kept and $lost.  One unbroken series of rows must be missing.
sub accept_restore
{
	my ($self, $member, $kept, $lost) = @_;

	$self->next_write;
	my @ids = grep { $_ > $kept } $self->written;
	my %rows = $self->rows_on($member);
	my $resumed = first { $_ > $lost && $rows{$_} } @ids;

	croak "row $lost was written after the target of the restore, but exists" if $rows{$lost};
	croak 'no row was written after the restore' unless $resumed;
	$self->{discarded}{$_} = 1 for grep { $_ < $resumed && !$rows{$_} } @ids;
	return;
}

# Die unless these members get all acknowledged rows, and have no discarded one.
sub verify_rows
{
	my ($self, @members) = @_;
	my @ids = $self->written;

	for my $member (@members)
	{
		my %rows;

		$self->wait_for("member $member has row $ids[-1]", sub { %rows = $self->rows_on($member); $rows{ $ids[-1] } });
		my @lost = grep { !$rows{$_} } @ids;
		my @returned = grep { $rows{$_} } keys %{ $self->{discarded} };

		croak "member $member lacks the rows (@lost), and has the discarded rows (@returned)" if @lost || @returned;
	}
	return;
}

# Die unless the consumer gets all acknowledged rows since its initialization.
sub verify_consumer
{
	my ($self) = @_;
	my @ids = grep { $_ >= $self->{subscribed_at} } $self->written;
	my %rows;

	$self->wait_for("the consumer has row $ids[-1]", sub {
		my ($seen) = @_;

		(undef, my $changes, $$seen) = $self->{cluster}->try_on($self->{cluster}->client, 'cat /tmp/consumed; tail -n 4 /tmp/consumer.log >&2');
		%rows = map { $_ => 1 } $changes =~ /^table public\.writes\w*: INSERT: id\[bigint\]:(\d+) /mg;
		return $rows{ $ids[-1] };
	});
	my @missed = grep { !$rows{$_} } @ids;

	croak "the consumer has missed the rows @missed" if @missed;
	return;
}

1;
