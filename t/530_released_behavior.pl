# What scripts that were written for the releases 1.1.0 and 1.2.0 rely on: the lines of "list" and "version", the role
# of "query", and creating a removed cluster again.  One member with the built-in DCS, in Debian's layout.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $line = 'host replication replicator 192.0.2.9/32 scram-sha-256';
my $cluster = PatroniCluster->new('released', members => 1, store => 'Own', dcs => { LONG_LEASE });
my ($node) = $cluster->nodes;
my $store = $cluster->{store};
my $scope = $cluster->{scope};
my $etc = PatroniCluster::make_directory("$node->{directory}/etc");
my $login = $ENV{USER} = getpwuid((stat $etc)[4]);

# The store runs as in another container: the supervisor sees another raft.data_dir.
$store->{voters} = [1];
$node->{config} = { %{ $node->{config} }, $store->section($node) };
$node->{config}{raft}{data_dir} = "$node->{directory}/other-container";
$node->{config}{postgresql}{config_dir} = $etc;
$node->{config}{postgresql}{authentication}{superuser}{username} = 'admin';
$node->{config}{bootstrap}{pg_hba} = [$line];
delete $node->{config}{postgresql}{pg_hba};
$node->write_config;
PatroniCluster::spew("$etc/$_", '') for qw(postgresql.conf pg_ident.conf);
PatroniCluster::spew("$etc/pg_hba.conf",
	"local all all trust\nhost all,replication all 127.0.0.1/32 scram-sha-256\n");

sub query
{
	my ($sql, $environment, @options) = @_;

	return (split /\n/, ($cluster->patroni_ctl({ environment => $environment // {} }, 'query', '-c', $sql, @options))[1])[-1] // '';
}

sub start_and_wait
{
	my $offset = $node->log_size;

	$node->start;
	$node->wait_for_log(qr/initialized a new cluster/, $offset);
	return $cluster->wait_for('the member is listed', sub { ($cluster->patroni_ctl('list'))[1] =~ /Leader +\| running.*Health: degraded/s });
}

$store->start;
start_and_wait();
like($node->log_text, qr/leaving etcd to the separate patroni_store that has this address/, 'no second patroni_store runs');
is(query("SELECT count(*) FROM pg_hba_file_rules WHERE address = '192.0.2.9'"), 1, 'bootstrap.pg_hba is in config_dir');

# --- list and version ---

for my $command (qw(list topology))
{
	my @lines = split /\n/, ($cluster->patroni_ctl($command))[1];

	is(scalar @lines, 5, "$command: a heading, one member and a border");
	like($lines[-1], qr/^\+ Health: degraded \(1 of 1 members up\) [-+]+$/, "$command: the border has the verdict");
	is(length $lines[-1], length $lines[0], "$command: and the width of the table");
}
like(($cluster->patroni_ctl('version', $scope))[1], qr/\Apatroni_ctl version \S+\npatroni_bgw \S+: node1\nnode1: Patroni [^\n]+\s*\z/,
	'version: the members begin at the third line');

# --- query ---

my $who = "SELECT current_user || ' in ' || current_database()";
my %service = (PGSERVICEFILE => "$etc/service", PGSERVICE => 'report');

is(query($who), 'admin in postgres', 'a caller without a role gets the superuser of the file');
is(query($who, {}, '-U', 'admin'), 'admin in postgres', 'and so does one who names it');
like(query($who, { PGPASSWORD => 'wrong' }, '-U', 'admin'), qr/password authentication failed/, 'but not with a wrong password');
query($_) for "CREATE ROLE report LOGIN PASSWORD 'report'", qq{CREATE ROLE "$login" LOGIN PASSWORD 'own'}, 'CREATE DATABASE app';
PatroniCluster::spew($service{PGSERVICEFILE}, "[report]\nuser=report\npassword=report\ndbname=app\n");
is(query($who, \%service), 'report in app', 'a service chooses the role and the database');
is(query($who, { PGPASSWORD => 'own' }, '-d', 'app'), "$login in app", 'the role of the login name is used');
query(qq{ALTER ROLE $_ CONNECTION LIMIT 0}) for 'report', qq{"$login"};
like(query($who, \%service), qr/too many connections/, 'a refused service does not become the superuser');
like(query($who, { PGPASSWORD => 'own' }, '-d', 'app'), qr/too many connections/, 'nor does a refused role of the login name');

# --- explain without a server ---

my $columns = (split /\n/, ($cluster->patroni_ctl('explain', '-f', 'tsv'))[1])[0];

is(($cluster->patroni_ctl('stop-cluster', '--force'))[0], 0, 'PostgreSQL is stopped');
like(($cluster->patroni_ctl('explain', '-f', 'tsv'))[1], qr/\A\Q$columns\E\nnode1\t(yes|no)\t(for|against)\t\S/, 'explain gets the same columns from the supervisor');

# --- remove ---

$node->stop;
is(($cluster->patroni_ctl({ input => "$scope\nYes I am aware\nnode1\n" }, 'remove', $scope))[0], 0, 'the cluster is removed');
PatroniCluster::remove_tree($node->{data_directory});
start_and_wait();    # and is created again, although the node has had data
is(scalar(() = PatroniCluster::slurp("$etc/pg_hba.conf") =~ /\Q$line\E/g), 1, 'bootstrap.pg_hba is not added twice');
$store->{order} = [$node];
$cluster->soon('the record of the removal is valid for one bootstrap', sub { !defined $store->get('removed') && $store->get('initialize') });

done_testing();
