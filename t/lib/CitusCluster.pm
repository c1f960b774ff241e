# CitusCluster: the groups of one Citus cluster, which share a scope and a DCS.
#
#   plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();
#   my $citus = CitusCluster->new('name', groups => 3, members => 2, dcs => { LONG_LEASE });
#   $citus->start;
#   $citus->wait_for_metadata;
#   $citus->coordinator_sql('SELECT count(*) FROM pg_dist_node');
#   $citus->group(1)->leader->kill9;
#
# The object is a PatroniCluster with all nodes, and takes its options; "members" counts per group.  Use it for the DCS,
# the network and programs beside the cluster.  group(N) is a PatroniCluster with the nodes and the keys of one group.
# The nodes are numbered through, the coordinator's first; each has {group}, also in the callback "config".

package CitusCluster;

use strict;
use warnings;
use parent 'PatroniCluster';

use constant { DATABASE => 'citus', MISSING => 'Citus is not installed' };

sub is_installed
{
	my $pg_config = $ENV{PG_BINDIR} ? "$ENV{PG_BINDIR}/pg_config" : 'pg_config';
	my (undef, $share) = PatroniCluster::run_command([ $pg_config, '--sharedir' ]);

	return -e "$share/extension/citus.control";
}

sub new
{
	my ($class, $name, %option) = @_;
	my ($n_groups, $n_members) = ($option{groups} // 3, $option{members} // 2);
	my $self = $class->SUPER::new($name, %option, members => $n_groups * $n_members, config => sub {
		my ($node, $config) = @_;

		$node->{group} = int(($node->{number} - 1) / $n_members);
		$config->{citus} = { group => $node->{group}, database => DATABASE };
		$config->{restapi}{authentication} = { username => 'operator', password => 'rest secret' };
		$option{config}->($node, $config) if $option{config};
	});

	# shared with the groups
	$self->{$_} //= {} for qw(beside blocked etcd_pids);
	for my $number (0 .. $n_groups - 1)
	{
		my %group = (%$self, number => $number, nodes => [ grep { $_->{group} == $number } $self->nodes ]);

		push @{ $self->{groups} }, bless \%group, 'CitusCluster::Group';
	}
	return $self;
}

sub groups { my ($self) = @_; return @{ $self->{groups} }; }
sub group { my ($self, $number) = @_; return $self->{groups}[$number]; }

# Start the DCS and all nodes, and wait until the standbys of each group stream.  Options are those of a node's start().
sub start
{
	my ($self, %option) = @_;

	$self->{store} ? $self->{store}->start : $self->start_etcd;
	($_->nodes)[0]->start(%option) for $self->groups;
	for my $group ($self->groups)
	{
		my (undef, @others) = $group->nodes;

		$group->wait_for_leader;
		$_->start(%option) for @others;
	}
	$_->wait_until_published for $self->groups;
	return;
}

# The output of a statement on the coordinator's primary.
sub coordinator_sql
{
	my ($self, $sql, %option) = @_;

	return $self->group(0)->wait_for_leader->sql($sql, database => DATABASE, %option);
}

# Wait until pg_dist_node on the leader of every group names the leaders of all groups as its primaries.
sub wait_for_metadata
{
	my ($self, %option) = @_;
	my $query = q{SELECT groupid, nodename, nodeport FROM pg_dist_node WHERE noderole = 'primary' AND isactive ORDER BY 1};

	return $self->wait_for('pg_dist_node names the leaders of all groups', sub {
		my @leaders = map { $_->leader // return 0 } $self->groups;
		my $wanted = join "\n", map { "$_->{group}|$_->{host}|$_->{port}" } @leaders;

		return !grep { ($_->try_sql($query, database => $option{database} // DATABASE, timeout => 10))[1] ne $wanted } @leaders;
	}, every_ms => 200);
}

package CitusCluster::Group;    ## no critic (ProhibitMultiplePackages)

use parent -norequire, 'PatroniCluster';

sub key { my ($self, $key) = @_; return $self->SUPER::key("$self->{number}/$key"); }
sub put_key { my ($self, $key, $text) = @_; return $self->SUPER::put_key("$self->{number}/$key", $text); }
sub delete_key { my ($self, $key) = @_; return $self->SUPER::delete_key("$self->{number}/$key"); }

1;
