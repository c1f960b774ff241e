# Maintenance mode, a manual failover and reinit work in a migrated cluster, a standby cluster, each of two sites and a Citus group.

use strict;
use warnings;

use CitusCluster;
use JSON::PP qw(decode_json);
use ManualPage;
use PatroniCluster;
use Test::More;

my $page = ManualPage->new('docs/operations.md', 0);

sub with_password { my (undef, $config) = @_; $config->{restapi}{authentication} = { username => 'operator', password => 'rest' }; return; }

# Run the commands in $cluster, whose first member is the leader.  Afterwards, $writer's leader must reach all of @readers.
sub operate
{
	my ($kind, $cluster, $writer, @readers) = @_;
	my @nodes = $cluster->nodes;
	my @group = defined $nodes[0]{group} ? ('--group', $nodes[0]{group}) : ();
	my $wait = sub {
		my ($what, $check) = @_;

		return $cluster->wait_for("$kind: $what", sub {
			my ($status, $out, $err) = $cluster->patroni_ctl('--layout', '4.0', 'list', '--format', 'json', @group);

			die $err if $status != 0;
			return @nodes == grep { $check->($_) } @{ decode_json($out) };
		}, every_ms => 500);
	};
	my $follow = sub {
		my ($heading, $start, $expected) = @_;
		my @words = split ' ', $page->fetch($heading, "patroni_ctl $start") =~ s/10\.0\.0\.(\d)/$nodes[$1 - 1]{name}/r =~ s/ demo\b/ $cluster->{scope}/r;
		my ($status, $out, $err) = $cluster->patroni_ctl(@words[ 1 .. $#words ], @group, $start =~ /pause|resume/ ? () : '--force');

		ok($status == 0 && $out =~ $expected, "$kind: @words") or die "exit code $status\n$out\n$err";
		return $wait->('all members run', sub { $_[0]{State} eq 'streaming' || ($_[0]{State} eq 'running' && $_[0]{Role} eq 'Leader') });
	};

	$follow->('Maintenance mode', $_, qr/Success: cluster management is ${_}d/) for qw(pause resume);
	$follow->('Switchover', 'switchover --candidate 10.0.0.2', qr/Successfully switched over to "$nodes[1]{name}"/);
	$follow->('Manual failover', 'failover', qr/Successfully failed over to "$nodes[0]{name}"/);
	$follow->('Reinitializing a standby', 'reinit', qr/Reinitialize is completed on: $nodes[1]{name}/);

	my $table = $kind =~ s/\W/_/gr;

	$writer->wait_for_leader->sql("CREATE TABLE $table ()");
	$_->soon_true("$kind: $_->{name} has a new commit", "SELECT to_regclass('$table') IS NOT NULL") for @readers;
	return;
}

sub migrated_cluster
{
	my $cluster = PatroniCluster->new('migrated', members => 2, dcs => { LONG_LEASE }, config => \&with_password);
	my ($one, $two) = $cluster->nodes;

	$cluster->start_etcd;
	for my $node ($one, $two)
	{
		$node->start(program => 'patroni');
		$cluster->wait_for_leader;
	}
	$cluster->wait_until_published;
	for my $standby ($two, $one)
	{
		$standby->stop;
		$standby->start;
		$cluster->wait_until_published;
		$cluster->patronictl('switchover', '--force', '--candidate', $standby->{name});
		$cluster->wait_for_leader(is => $standby);
		$cluster->wait_until_published;
	}
	operate('migrated cluster', $cluster, $cluster, $one, $two);
	$_->stop for $two, $one;
	return;
}

# Start a cluster that follows another, with its first member as the standby leader.
sub start_follower
{
	my ($cluster) = @_;

	$cluster->start_etcd;
	for my $node ($cluster->nodes)
	{
		$node->start;
		$node->wait_for_sql(q{SELECT count(*) = 1 FROM pg_stat_wal_receiver WHERE status = 'streaming'});
	}
	return;
}

sub standby_cluster
{
	my $source = PatroniCluster->new('source', members => 1, dcs => { LONG_LEASE });
	my ($primary) = $source->nodes;
	my $cluster = PatroniCluster->new('standby', members => 0, config => \&with_password,
		dcs => { LONG_LEASE, standby_cluster => { host => $primary->{host}, port => $primary->{port} } });

	$cluster->add_node("node$_") for 2, 3;
	$source->start;
	start_follower($cluster);
	operate('standby cluster', $cluster, $source, $cluster->nodes);
	$_->stop for reverse($cluster->nodes), $primary;
	return;
}

# The witness DCS is another path of north's etcd.
sub two_sites
{
	my ($witness, %sites);

	for my $name (qw(north south))
	{
		$sites{$name} = PatroniCluster->new($name, members => 2, dcs => { LONG_LEASE }, config => sub {
			my (undef, $config) = @_;

			with_password(@_);
			$witness //= { %{ $config->{etcd3} } };
			$config->{multisite} = { name => $name, scope => 'witness', etcd3 => $witness };
		});
	}
	my @nodes = map { $_->nodes } @sites{qw(north south)};

	$sites{north}->start;
	start_follower($sites{south});
	operate('standby site', $sites{south}, $sites{north}, @nodes);
	operate('primary site', $sites{north}, $sites{north}, @nodes);
	$_->stop for reverse @nodes;
	return;
}

sub citus_group
{
	my $citus = CitusCluster->new('citus', groups => 2, dcs => { LONG_LEASE });
	my $worker = $citus->group(1);

	$citus->start;
	$citus->wait_for_metadata;
	operate('Citus worker', $worker, $worker, $worker->nodes);
	return $citus->wait_for_metadata;
}

standby_cluster();
two_sites();
SKIP:
{
	skip 'patroni is not installed', 1 unless PatroniCluster::program('patroni');
	migrated_cluster();
}
SKIP:
{
	skip CitusCluster::MISSING, 1 unless CitusCluster::is_installed();
	citus_group();
}

done_testing();
