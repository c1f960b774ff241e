# Life::External: two members with the file examples/patroni.yml, and one server of an external DCS.

package Life::External;

use strict;
use warnings;
use parent 'Life::Setup';

use Carp qw(croak);
use PatroniCluster;
use Store::ZooKeeper;

my $ADDRESS = '10.0.0.' . __PACKAGE__->client;
my $ETCD = "etcd --data-dir /var/lib/dcs --listen-client-urls http://$ADDRESS:2379 --advertise-client-urls http://$ADDRESS:2379";
my %DCS = (
	etcd3 => { section => "etcd3: {host: '$ADDRESS:2379'}", command => $ETCD },
	etcd2 => { section => "etcd: {host: '$ADDRESS:2379'}", command => "$ETCD --enable-v2" },
	consul => { section => "consul: {host: '$ADDRESS:8500'}",
		command => "consul agent -server -bootstrap -data-dir /var/lib/dcs -bind $ADDRESS -client $ADDRESS -hcl disable_update_check=true" },
	zookeeper => { section => "zookeeper: {hosts: ['$ADDRESS:2181']}",
		command => 'java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dzookeeper.admin.enableServer=false -cp '
		  . Store::ZooKeeper::JAR . ' org.apache.zookeeper.server.ZooKeeperServerMain 2181 /var/lib/dcs 2000' },
);

sub dcs { my ($self) = @_; return $DCS{ $self->{kind} } // $DCS{etcd3}; }

sub obstacle
{
	my ($self, @methods) = @_;

	return 'consul is not installed' if $self->{kind} eq 'consul' && !PatroniCluster::program('consul');
	return 'ZooKeeper is not installed' if $self->{kind} eq 'zookeeper' && !-e Store::ZooKeeper::JAR;
	return $self->SUPER::obstacle(@methods);
}

sub prepare_image
{
	my ($self, $image) = @_;

	return if $self->{kind} ne 'consul';
	return system('cp', PatroniCluster::program('consul'), "$image/usr/bin") == 0 || croak 'could not copy consul';
}

sub start_dcs
{
	my ($self) = @_;

	return $self->on($self->client, 'cat > /etc/systemd/system/dcs.service; systemctl start dcs',
		input => "[Service]\nEnvironment=GOMAXPROCS=1\nExecStart=" . $self->dcs->{command} . "\n");
}

# Give the configuration in $_ the name and the addresses of a host.
sub move_to
{
	my ($self, $host) = @_;

	s/^name: .*/name: 10.0.0.$host/m;
	return s/^ +(?:listen|connect_address): ["']?10\.0\.0\.\K\d+/$host/mg;
}

sub create
{
	my ($self) = @_;

	$self->{groups} = [ [ 1, 2 ] ];
	$self->start_dcs;
	for my $host ($self->members)
	{
		local $_ = PatroniCluster::slurp('examples/patroni.yml');

		s/^etcd3:\n(?: .*\n)*/$self->dcs->{section} . "\n"/me;
		s/batman/demo/g;
		s/CHANGE_ME/secret/g;
		s{/15/}{/$self->{major}/}g;
		s/synchronous_mode: quorum/synchronous_mode: on/;
		Life::Setup::adapt_to_tests();
		$self->move_to($host);
		my $config = $_;

		$self->install($host);
		$self->on($host, 'install -o postgres -m 600 /dev/stdin ' . $self->file . ' && systemctl enable --now --no-block patroni_supervisor@main', input => $config);
	}
	return;
}

sub reboot
{
	my ($self) = @_;

	$self->lose($self->members);
	$self->on($self->client, 'systemctl kill -s KILL dcs; systemctl restart dcs');
	return $self->revive($self->members);
}

sub edit_for_new_host
{
	my ($self, $host) = @_;

	s/^namespace: .*/namespace: restored/m;
	return $self->move_to($host);
}

1;
