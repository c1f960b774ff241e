# DebianPatroni: lets apt on Hosts install Debian's Patroni and the packages of the staged patroni_bgw.

package DebianPatroni;

use strict;
use warnings;

use Carp qw(croak);
use Hosts;
use PatroniCluster;

use constant APT => 'DEBIAN_FRONTEND=noninteractive apt-get -y -o DPkg::Options::=--force-confmiss';

# Why that is not possible on this machine; '' if it is.
sub obstacle
{
	return (PatroniCluster::run_command([qw(dpkg-query -W patroni)]))[1] =~ /\t3[.]/ ? '' : "Debian's package of Patroni 3 is not installed";
}

# Call this before the first host boots.
sub build_repository
{
	my ($hosts) = @_;
	my $image = "$hosts->{directory}/image";
	my ($status, $out, $err) = PatroniCluster::run_command([ 'test/tools/staged_packages.sh', $image, Hosts::major(), "$image/usr/repository" ], timeout => 300);

	croak "could not build the packages: $out $err" if $status != 0;
	return;
}

# Afterwards, the host has Patroni and none of the programs of patroni_bgw.
sub install
{
	my ($hosts, $host) = @_;
	my ($major, $apt, $info) = (Hosts::major(), APT, $hosts->path($host, '/var/lib/dpkg/info'));

	mkdir $info;
	system('cp', glob('/var/lib/dpkg/info/{format,*.list,patroni.p*,patroni.conffiles}'), $info) == 0 or croak 'could not copy the files of dpkg';
	return $hosts->on($host, <<"END_OF_TEXT");
set -e
rm -rf /usr/bin/patroni_[sc]* /usr/lib/postgresql/$major/lib/patroni_* /usr/sbin/policy-rc.d /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/*
mkdir -p /var/lib/dpkg/updates /var/lib/apt/lists/partial /var/cache/apt/archives/partial /var/log/apt
echo 'deb [trusted=yes] file:/usr/repository ./' > /etc/apt/sources.list
apt-get -q update
$apt install --reinstall patroni
chown postgres /etc/postgresql
END_OF_TEXT
}

1;
