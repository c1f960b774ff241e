# LocalSites: the sites "north" and "south" on this host's loopback, for tests that cut no network.
# The witness is another path of north's etcd, which keeps running.  TwoSites.pm has real networks.

package LocalSites;

use strict;
use warnings;
use parent 'Fixture';

use Backups qw(small_wal);
use JSON::PP ();
use PatroniCluster;

my $TTL = 10;

# Options: members, the number of each site as [north, south]; config, called with each node and its configuration.
# start, if given, is called to start each node.
# North runs and has the table t; south streams.
sub new
{
	my ($class, $name, %option) = @_;
	my $self = bless {}, $class;

	for my $site (qw(north south))
	{
		$self->{$site} = PatroniCluster->new($name, members => shift @{ $option{members} }, dcs => { ttl => $TTL, retry_timeout => 8 }, config => sub {
			my ($node, $config) = @_;

			$self->{witness} //= { %{ $config->{etcd3} } };
			$config->{multisite} = { name => $site, mode => 'automatic', scope => 'witness', etcd3 => $self->{witness}, ttl => 2 * $TTL };
			$node->{log} =~ s{([^/]+)$}{$site-$1};
			small_wal($node, $config);
			$option{config}->($node, $config);
		});
	}
	if ($option{start})
	{
		$self->{north}->start_etcd;
		$option{start}->($_) for $self->{north}->nodes;
		$self->{north}->wait_for_leader;
	}
	else
	{
		$self->{north}->start;
	}
	$self->{north}->leader->sql('CREATE TABLE t (id int)');
	$self->{south}->start_etcd;
	$option{start} ? $option{start}->($_) : $_->start for $self->{south}->nodes;
	$self->wait_until_ready('north');
	return $self;
}

sub sites { my ($self) = @_; return @{$self}{qw(north south)}; }

sub key_json
{
	my ($self, $key) = @_;
	local $self->{north}{scope} = 'witness';

	return $self->{north}->key_json($key) // {};
}

sub put_json
{
	my ($self, $key, $value) = @_;
	local $self->{north}{scope} = 'witness';

	return $self->{north}->put_key($key, JSON::PP::encode_json($value));
}

sub report
{
	my ($self, $site) = @_;

	return (grep { ($_->{site} // '') eq $site } map { $self->key_json("sites_$_") } 1, 2)[0] // {};
}

# As PatroniCluster::wait_for(), with the logs of both sites and the keys of the witness if it fails.
sub wait_for
{
	my ($self, $what, $check) = @_;
	my $result = $self->{north}->wait_for($what, $check, every_ms => 200, timeout => 240, or_undef => 1);

	return $result if $result;
	$self->{south}->show_logs;
	Test::More::diag(Test::More::explain(map { $self->key_json($_) } qw(sites sites_operation)));
	die "timed out: $what\n";
}

# Wait until that site is the primary one, all started members have its rows, and the other site could take over.
sub wait_until_ready
{
	my ($self, $primary) = @_;
	my $other = $primary eq 'north' ? 'south' : 'north';

	return $self->wait_for("$other could take over from $primary", sub {
		my ($lease, $report) = ($self->key_json('sites'), $self->report($other));
		my %rows = map { $_ => 1 } $self->rows_of(map { $_->nodes } $self->sites);

		return ($lease->{site} // '') eq $primary && $report->{can_take_over} && $report->{is_streaming}
		  && $report->{timeline} == $lease->{timeline} && $report->{n_all_members} == $self->{$other}->nodes && keys %rows == 1 && !$rows{''};
	});
}

# For each started node the rows of t, as "[1,2]"; '' if it does not respond.
sub rows_of
{
	my ($self, @nodes) = @_;

	return map { ($_->try_sql(q{SELECT format('[%s]', string_agg(id::text, ',' ORDER BY id)) FROM t}))[1] } grep { $_->is_started && !$_->{is_kept} } @nodes;
}

# Insert a row as soon as that site accepts writes.  Returns its primary.
sub insert
{
	my ($self, $site, $id) = @_;

	return $self->wait_for("$site accepts writes", sub {
		my $leader = $self->{$site}->leader;

		return $leader && ($leader->try_sql("INSERT INTO t SELECT $id EXCEPT TABLE t"))[0] == 0 && $leader;
	});
}

# Let north reject the replication of south, or admit it again.  North has one member.
sub set_link
{
	my ($self, $is_up) = @_;
	my ($node) = $self->{north}->nodes;
	my $hba = $node->{config}{postgresql}{pg_hba};

	$is_up ? shift @$hba : unshift @$hba, 'host replication all all reject';
	$node->reconfigure;
	return $is_up || $self->wait_for('south is rejected', sub {
		$node->sql('SELECT pg_terminate_backend(pid) FROM pg_stat_replication');
		return !$self->report('south')->{is_streaming};
	});
}

# Wait until south has seen the paused lease unchanged for longer than its ttl, after which it would have taken over.
sub outlast_lease
{
	my ($self) = @_;
	my ($number, $since_ms) = (0, 0);

	return $self->wait_for('the site lease would have expired', sub {
		my ($lease, $report) = ($self->key_json('sites'), $self->report('south'));

		($number, $since_ms) = ($lease->{number}, $report->{at_ms}) if $lease->{number} != $number;
		return $lease->{site} ne 'north' || $report->{at_ms} > $since_ms + 1.25 * $lease->{ttl_ms};
	});
}

1;
