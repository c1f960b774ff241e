# TwoSites: two PatroniClusters, "north" and "south", that fail over to each other through a witness.  Root only.
#
#   north's hub --10 ms-- the witness's hub --10 ms-- south's hub
#
# So a round trip between the sites takes 40 ms.  The delay is that of VDE cables, as in SlowNetwork.pm.  The witness has
# three etcd servers.  One belongs to each site and fails with it, and the third is in a place of its own.  The test
# reaches every host without delay, whatever is cut.  Both sites have members with the same names.
package TwoSites;

use strict;
use warnings;
use parent 'Fixture';

use PatroniCluster;
use SlowNetwork;

my $CABLE_MS = 10;
my %PLACE = (north => 'etcd', south => 'etcd2');

sub is_possible { return PatroniCluster::can_cut_networks() && SlowNetwork::is_possible() && PatroniCluster::program('pgbouncer'); }

# Options: dcs as for a PatroniCluster; multisite, more keys of that section.  Nothing is started.
sub new
{
	my ($class, %option) = @_;
	my $witness = PatroniCluster->new('witness', namespaces => 1, members => 0, etcds => 3);
	my $self = bless { witness => $witness, sites => [], rules => [] }, $class;

	for my $name (qw(north south))
	{
		push @{ $self->{sites} },
		  PatroniCluster->new($name, namespaces => 1, members => 2, dcs => $option{dcs});
		$self->lay_cable($self->{sites}[-1], 240 + @{ $self->{sites} });
	}
	$self->configure($_, $option{multisite}) for $self->nodes;
	return $self;
}

sub sites { my ($self) = @_; return @{ $self->{sites} }; }
sub nodes { my ($self) = @_; return map { $_->nodes } $self->sites; }
sub other { my ($self, $site) = @_; return $self->{sites}[ $site == $self->{sites}[0] ? 1 : 0 ]; }
sub network { my ($site) = @_; return "$site->{subnet}.0.0/16"; }

sub configure
{
	my ($self, $node, $more) = @_;
	my ($site, $config, $witness) = ($node->{cluster}, $node->{config}, $self->{witness});
	my ($own, $other) = map { network($_) } $site, $self->other($site);

	$config->{multisite} = {
		name => $site->{name},
		mode => 'automatic',
		scope => $witness->{scope},
		etcd3 => { hosts => join q{,}, map { "$witness->{etcd_hosts}{$_}:$witness->{etcd_port}" } $witness->etcd_names },
		host => join(q{,}, map { $_->{host} } $site->nodes),
		port => join(q{,}, map { $_->{port} } $site->nodes),
		%{ $more // {} },
	};
	$config->{postgresql}{pg_hba} = [ map { /\Q$own\E/ ? ($_, s/\Q$own\E/$other/r) : $_ } @{ $config->{postgresql}{pg_hba} } ];
	push @{ $config->{bootstrap}{initdb} }, { 'wal-segsize' => 1 };
	$node->write_config;
	return;
}

# Connect the hub of a site to that of the witness, with addresses in the witness's network number $n.
sub lay_cable
{
	my ($self, $site, $n) = @_;
	my $witness = $self->{witness};
	my ($near, $far) = map { "$_->{subnet}-hub" } $witness, $site;
	my $net = "$witness->{subnet}.$n";
	my $socket = "$witness->{base}/cable$n";
	# where it is permitted, so that the delay does not depend on the machine's load
	my @priority = system('chrt --fifo 1 true 2>/dev/null') == 0 ? qw(chrt --fifo 1) : ();
	# clean_up() ends whatever works in a directory of the cluster; both programs end with their input
	my $run = sub {
		my ($command) = @_;

		PatroniCluster::spawn([ @priority, 'ip', 'netns', 'exec', $near, 'sh', '-c', "cd '$witness->{sockets}' && sleep infinity | $command" ],
			"$witness->{log_directory}/cable$n.log");
	};

	# with the default of 10 the cable loses most of each burst
	PatroniCluster::ip("netns exec $near sysctl -qw net.unix.max_dgram_qlen=4096");
	PatroniCluster::ip("-n $near tuntap add dev $_$n mode tap") for qw(near far);
	PatroniCluster::ip("-n $near link set far$n up");
	$run->("vde_switch --hub --tap near$n --sock '$socket'");
	$witness->wait_for("the switch for $site->{name} runs", sub { -e "$socket/ctl" });
	$run->("wirefilter --delay $CABLE_MS --vde-plug '$socket:tap://far$n'");
	$witness->wait_for("the cable to $site->{name} is connected", sub { system("ip -n $near link show far$n | grep -q LOWER_UP") == 0 });
	PatroniCluster::ip($_)
	  for "-n $near link set far$n netns $far",
	  "-n $near addr add $net.1/24 dev near$n", "-n $near link set near$n up",
	  "-n $far addr add $net.2/24 dev far$n", "-n $far link set far$n up",
	  "-n $near route add " . network($site) . " via $net.2", "-n $far route add default via $net.1";
	return;
}

# Before start(): a PgBouncer that the members of both sites control, without delay.  Returns its address, for a writer.
sub add_pgbouncer
{
	my ($self) = @_;
	my $directory = PatroniCluster::make_directory("$self->{witness}{base}/pgbouncer");
	my $port = PatroniCluster::free_port();
	my $addresses = join q{,}, map { "$_->{subnet}.0.1" } $self->sites;

	PatroniCluster::spew("$directory/users.txt", qq("patroni" "console"\n"writer" "write"\n));
	PatroniCluster::spew("$directory/pgbouncer.ini", <<"END_OF_TEXT");
[pgbouncer]
listen_addr = $addresses
listen_port = $port
unix_socket_dir =
auth_type = scram-sha-256
auth_file = $directory/users.txt
admin_users = patroni
pool_mode = transaction
server_login_retry = 0.02
END_OF_TEXT
	for my $node ($self->nodes)
	{
		my $site = $node->{cluster};
		my $files = PatroniCluster::make_directory("$directory/$site->{name}");

		PatroniCluster::spew("$files/$node->{name}.ini",
			"%include $directory/pgbouncer.ini\n[databases]\napp = host=$node->{host} port=$node->{port} dbname=postgres\n");
		$node->{config}{pgbouncer} = {
			username => 'patroni', password => 'console', connect_timeout => 5, pause_timeout => 60, resume_timeout => 120,
			instances => { app => { host => "$site->{subnet}.0.1", port => $port, database => 'app', config_directory => $files } },
		};
		$node->write_config;
	}
	$self->{witness}->run_beside('pgbouncer', [ PatroniCluster::program('pgbouncer'), "$directory/north/node1.ini" ]);
	return { host => "$self->{sites}[0]{subnet}.0.1", port => $port };
}

# As PatroniCluster::wait_for(), with the logs of both sites if it fails.
sub wait_for
{
	my ($self, $what, $check) = @_;
	my ($north, $south) = $self->sites;
	my $result = $north->wait_for($what, $check, every_ms => 100, or_undef => 1);

	return $result if $result;
	$south->show_logs;
	die "timed out: $what\n";
}

# Start all.  North becomes the primary site and gets the table for writers.
sub start
{
	my ($self) = @_;
	my ($north, $south) = $self->sites;

	$self->{witness}->start_etcd;
	$north->start;
	$north->create_writes_table;
	$north->leader->sql('CREATE TABLE marks (id uuid)');
	$south->start_etcd;
	$_->start for $south->nodes;
	$self->wait_until_all_follow($north);
	return;
}

# The key "sites" of the witness.
sub lease
{
	my ($self) = @_;

	return $self->wait_for('the witness has the site lease', sub { $self->{witness}->key_json('sites') });
}

# Wait until this site accepts writes and all started members of both sites replay them.
sub wait_until_all_follow
{
	my ($self, $site) = @_;
	my $leader = $site->wait_for_leader;
	my $mark = $leader->sql('INSERT INTO marks VALUES (gen_random_uuid()) RETURNING id');

	for my $node (grep { $_->is_started } $self->nodes)
	{
		$self->wait_for("$node->{name} of $node->{cluster}{name} follows $site->{name}",
			sub { ($node->try_sql("SELECT true FROM marks WHERE id = '$mark'", timeout => 5))[1] eq 't' });
	}
	$_->wait_until_published for $self->sites;
	return;
}

# --- faults, one at a time; repair() ends it ---

# Add or delete rules that drop packets in the witness's hub, by one process so that they apply together.
sub change_rules
{
	my ($self, $verb, @rules) = @_;
	my ($status, undef, $err) = PatroniCluster::run_command([ 'ip', '-n', "$self->{witness}{subnet}-hub", '-batch', q{-} ],
		input => join q{}, map { "rule $verb $_ blackhole priority 100\n" } @rules);

	die "could not $verb rules: $err\n" if $status != 0;
	return;
}

# Drop the packets between each address of one list and each of the other.
sub separate
{
	my ($self, $these, $those) = @_;

	for my $this (@{$these})
	{
		push @{ $self->{rules} }, map { ("from $this to $_", "from $_ to $this") } @{$those};
	}
	return $self->change_rules('add', @{ $self->{rules} });
}

sub cut_link
{
	my ($self) = @_;

	return $self->separate(map { [ network($_) ] } $self->sites);
}

sub cut_from_witness
{
	my ($self, $site) = @_;

	return $self->separate([ network($site) ], [ values %{ $self->{witness}{etcd_hosts} } ]);
}

# The site keeps its members, its DCS, its clients and its server of the witness, and reaches nothing else.
sub cut_off
{
	my ($self, $site) = @_;
	my %hosts = %{ $self->{witness}{etcd_hosts} };
	my $own = delete $hosts{ $PLACE{ $site->{name} } };

	return $self->separate([ network($site), $own ], [ network($self->other($site)), values %hosts ]);
}

# A power failure: all processes of the site end, and its hosts do not even refuse connections.
sub lose
{
	my ($self, $site) = @_;

	$_->freeze('all') for $site->nodes;
	$self->cut_off($site);
	$_->kill9 for $site->nodes;
	$_->thaw for $site->nodes;
	$site->stop_etcd;
	$self->{witness}->stop_etcd($PLACE{ $site->{name} });
	return;
}

sub repair
{
	my ($self) = @_;

	$self->change_rules('del', splice @{ $self->{rules} });
	$_->start_etcd for $self->{witness}, $self->sites;
	$_->start for grep { !$_->is_started } $self->nodes;
	return;
}

1;
