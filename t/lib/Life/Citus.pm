# Life::Citus: a coordinator and a worker group of two members each, from "setup".
#
# The tables are distributed, so the writer uses the coordinator, and the consumer reads from the worker.

package Life::Citus;

use strict;
use warnings;
use parent 'Life::Setup';

use Carp qw(croak);
use CitusCluster;

my %NAMES = (1 => 'c1', 2 => 'c2', 11 => 'w1a', 12 => 'w1b');

sub database { return 'shop'; }
sub name_of { my ($self, $host) = @_; return $NAMES{$host} // $self->SUPER::name_of($host); }
sub group_options { my ($self, $group) = @_; return ' --group ' . ($group == $self->{groups}[0] ? 0 : 1); }
sub slot_group { my ($self) = @_; return $self->{groups}[1]; }
sub readers { my ($self) = @_; return @{ $self->{groups}[0] }; }
sub consumer_addresses { my ($self) = @_; return $self->addresses(@{ $self->slot_group }); }
sub primaries { my ($self) = @_; return map { $self->leader_of($_) } $self->groups; }
sub copy_target { my ($self, undef, $time) = @_; return "--time '$time'"; }
sub replace_node { my ($self) = @_; return $self->replace_standby($self->{groups}[1]); }
sub passwords_by_hand { my ($self) = @_; return $self->SUPER::passwords_by_hand(primaries => [ $self->primaries ]); }
sub create_role { my ($self) = @_; return $self->SUPER::create_role . $self->manual('citus#Setting up a cluster', 'SELECT run_command'); }

sub create_table
{
	my ($self, $name) = @_;

	return $self->SUPER::create_table($name) . "SELECT create_distributed_table('$name', 'id', shard_count => 2);";
}

sub obstacle
{
	my ($self, @methods) = @_;

	for my $bin_dir ($ENV{PG_BINDIR}, (grep { $_ eq 'upgrade' } @methods) ? $ENV{NEXT_BINDIR} // () : ())
	{
		local $ENV{PG_BINDIR} = $bin_dir;
		return CitusCluster::MISSING unless CitusCluster::is_installed();
	}
	return $self->SUPER::obstacle(@methods);
}

sub create
{
	my ($self) = @_;

	$self->{groups} = [ [ 1, 2 ], [ 11, 12 ] ];
	$self->install($_) for $self->members;
	$self->set_up_first(1, $self->manual('citus#Setting up a cluster', 'patroni_ctl setup'));
	$self->set_up_others($self->members);
	$self->wait_until_running;
	return $self->wait_until_healthy;
}

sub failover
{
	my ($self) = @_;

	$self->fail_group($self->{groups}[0]);
	$self->verify;
	return $self->fail_group($self->{groups}[1]);
}

# The coordinator is back first, and is checked while the workers are not.
sub reboot
{
	my ($self) = @_;
	my ($coordinators, $workers) = $self->groups;

	$self->lose($self->nodes);
	$self->revive(@$coordinators);
	$self->wait_for_output('check misses the workers', qr/Citus cannot connect to group 1/, $coordinators->[0], 'patroni_ctl check');
	return $self->revive(@$workers);
}

# citus_prepare_pg_upgrade() creates tables too.
sub allow_earlier_minor_version
{
	my ($self) = @_;
	my $reset = 'UPDATE pg_attribute SET attoptions = NULL WHERE attoptions IS NOT NULL AND attrelid >= 16384;';

	$self->sql($_, <<"END_OF_TEXT") for $self->primaries;
SET citus.enable_ddl_propagation = off;
DO \$\$ BEGIN EXECUTE regexp_replace(pg_get_functiondef('citus_prepare_pg_upgrade'::regproc), 'END;(\\s*\\\$function)', '$reset END;\\1'); END \$\$;
$reset
\\c postgres
$reset
END_OF_TEXT
	return;
}

sub upgrade
{
	my ($self) = @_;

	$self->{clients}->drop_slot;
	return $self->SUPER::upgrade;
}

sub restore_target
{
	my ($self) = @_;

	$self->sql($self->primary, q{SELECT citus_create_restore_point('last')});
	for my $primary ($self->primaries)
	{
		my $segment = $self->sql($primary, 'SELECT pg_walfile_name(pg_switch_wal())');

		$self->wait_for_sql($primary, "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver");
	}
	return '--name last';
}

# Without the change of "nodes", the hosts of all groups would form one plain cluster.
sub edit_for_new_host
{
	my ($self, $host, @all) = @_;
	my $nodes = '';

	$self->SUPER::edit_for_new_host($host, @all[ 0 .. 2 ]);
	my $incomplete = $_;
	my $said = $self->run_on($host, 'cat > ' . $self->file . '; patroni_ctl setup --force', input => $incomplete);

	croak "setup has accepted a host without a group: $said" if $said !~ ($host == $all[3] ? qr/\A1 / : qr/\A1 .*no Citus group.*"nodes"/s);
	for my $number (0, 1)
	{
		$nodes .= "  - {name: 10.0.0.$_, host: 10.0.0.$_, group: $number}\n" for @{ $self->{groups}[$number] };
	}
	return s/^nodes:\n\K(?: *- .*\n)*/$nodes/m;
}

1;
