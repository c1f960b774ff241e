# Life::Sites: two sites from "setup".  The primary site is the first group.
#
# The client's host is the third place.

package Life::Sites;

use strict;
use warnings;
use parent 'Life::Setup';

my $SECTION = 'multisite#Setting up';

sub witnesses { my ($self) = @_; return (1, 11, $self->client); }
sub restored_nodes { my ($self) = @_; return @{ $self->{groups}[0] }; }

# The node that also runs the witness DCS is not the one that is replaced.
sub standbys_of { my ($self, $group) = @_; return reverse $self->SUPER::standbys_of($group); }

sub send_files
{
	my ($self, $files, $host) = @_;

	$self->on($host, 'rm -rf copy; mkdir copy');
	$self->{hosts}->copy(1, "/etc/patroni_bgw/sites/$files", $host, '/root/copy');
	return $self->on($host, 'cp copy/* /etc/patroni_bgw');
}

sub create
{
	my ($self) = @_;
	my @south = (11 .. 13);

	$self->SUPER::create;
	$self->install($_) for @south;
	$self->wait_until_running;
	$self->on(1, $self->manual($SECTION, 'patroni_ctl setup', '10.0.2.1,10.0.2.2,10.0.2.3' => $self->addresses(@south),
		'10.0.1.1,10.0.2.1,10.0.3.1' => $self->addresses($self->witnesses)) . ' --automatic-site-failover');
	for my $host ($self->witnesses)
	{
		$self->send_files('witness.yml', $host);
		$self->on($host, $self->manual($SECTION, 'ssh 10.0.3.1', 'ssh 10.0.3.1 ' => ''));
	}
	$self->wait_for_output('the witness DCS is up', qr/\A0 /, 1, $self->manual($SECTION, 'patroni_ctl -c'));
	$self->send_files('north/main.yml', $_) for $self->members;
	$self->on(1, $self->manual($SECTION, 'patroni_ctl reload'));
	for my $host (@south)
	{
		$self->send_files('south/*', $host);
		$self->on($host, $self->manual($SECTION, 'ssh 10.0.2.1', 'ssh 10.0.2.1 ' => ''));
	}
	push @{ $self->{groups} }, \@south;
	return $self->on(1, $self->manual($SECTION, 'rm'));
}

# No command waits for the other site's next report to the witness DCS.
sub wait_until_healthy
{
	my ($self) = @_;

	$self->patiently(wait_for_output => 'the standby site could take over', qr/standby +\| streaming .* automatic/, $self->{groups}[0][0], 'patroni_ctl list') if $self->groups > 1;
	return $self->SUPER::wait_until_healthy;
}

# Logical slots do not move between sites.
sub exchange_sites
{
	my ($self) = @_;

	$self->{groups} = [ reverse $self->groups ];
	$self->{clients}->next_write;
	return $self->{clients}->subscribe;
}

sub switch_to_south
{
	my ($self) = @_;

	$self->{clients}->drop_slot;
	$self->on($self->primary, $self->manual('multisite#Site switchover', 'patroni_ctl site-switchover') . ' --force', prints => qr/is now the primary site/);
	return $self->exchange_sites;
}

# A failover within the first site, a site switchover, and the loss of the second site.
sub failover
{
	my ($self) = @_;

	$self->SUPER::failover;
	$self->verify;
	$self->switch_to_south;
	$self->verify;
	return $self->lose_primary_site;
}

# Replication between sites is asynchronous, so the writer pauses until the other site has its rows.
sub lose_primary_site
{
	my ($self) = @_;
	my @lost = @{ $self->{groups}[0] };

	$self->{clients}->stop('writer');
	$self->{clients}->verify_rows($self->members);
	$self->lose(@lost);
	$self->{clients}->start_writer;
	$self->exchange_sites;
	return $self->revive(@lost);
}

sub replace_node
{
	my ($self) = @_;
	my ($old, $new) = $self->SUPER::replace_node;

	for my $host (@{ $self->{groups}[1] })
	{
		$self->edit($host, sub { s{10\.0\.0\.$old/32}{10.0.0.$new/32}g });
		$self->on($host, 'systemctl reload patroni_supervisor@main');
	}
	return;
}

sub proxy
{
	my ($self) = @_;

	$self->SUPER::proxy;
	return $self->groups > 1 && $self->add_proxy($self->{groups}[1][0]);
}

sub backups
{
	my ($self) = @_;

	$self->SUPER::backups;
	return $self->enable_backups($self->{groups}[1][0]);
}

sub passwords_by_hand
{
	my ($self) = @_;
	my $primary = $self->primary;

	return $self->SUPER::passwords_by_hand(primaries => [$primary], witnesses => [ $self->witnesses ],
		after_pause => sub { $self->wait_for_output('the witness DCS has the pause', qr/site "north" is paused/, $primary, 'patroni_ctl list') });
}

# The section "multisite" has been left in the files, and the refusal says what to do.
sub wait_for_empty_cluster
{
	my ($self) = @_;
	my ($first) = $self->members;

	$self->wait_for_output('the new DCS is up', qr/\A0 /, $first, 'patroni_ctl store');
	$self->on($first, '! patroni_ctl restore --latest --force 2>&1', prints => qr/remove the section "multisite".*restart its supervisor/);
	for my $host ($self->members)
	{
		$self->edit($host, sub { s/^multisite:\n(?: .*\n)*//m });
		$self->on($host, 'systemctl restart --no-block patroni_supervisor@main');
	}
	return $self->wait_until_running;
}

sub new_hosts
{
	my ($self) = @_;

	splice @{ $self->{groups} }, 1;
	return $self->SUPER::new_hosts;
}

1;
