# OwnRepository: a cluster whose user runs pgBackRest with two repositories, and recovers from them by hand.
#
# The data is the table "record".  One member runs at a time, except during a failover.

package OwnRepository;

use strict;
use warnings;

use Backups qw(archive_segment small_wal);
use File::Path qw(remove_tree);
use JSON::PP qw(decode_json);
use PatroniCluster;
use PlainServer qw(pg_ctl);

my $ROWS = q{SELECT coalesce(string_agg(id::text, ',' ORDER BY id), 'none') FROM record};

# A running cluster that does not archive yet.  The options are lines of [global].
sub new
{
	my ($class, $name, @options) = @_;
	my $cluster = PatroniCluster->new($name, members => 2, dcs => { ttl => 20, loop_wait => 1, retry_timeout => 8 }, config => sub {
		my ($node, $config) = @_;

		small_wal($node, $config);
		@{ $config->{postgresql}{parameters} }{qw(unix_socket_directories archive_mode)} = ($node->{cluster}{sockets}, 'on');
		$config->{bootstrap}{dcs}{postgresql}{parameters}{archive_command} = '/bin/true';
	});
	my ($node) = $cluster->nodes;

	$cluster->start_etcd;
	$node->start;
	$cluster->wait_for('the cluster is initialized', sub { ($node->try_sql('SELECT patroni.status()'))[0] == 0 }, every_ms => 300);
	$node->sql('CREATE TABLE record (id int)');
	return bless { cluster => $cluster, node => $node, base => $cluster->{base}, options => \@options, repos => [ 1, 2 ] }, $class;
}

# The configuration file for the primary, or for another node.
sub conf { my ($self, $node) = @_; return ($node // $self->{node})->{directory} . '/own.conf'; }

# Configure only these repositories, as a user does while the other is out of order.
sub use_repos
{
	my ($self, @repos) = @_;

	$self->{repos} = \@repos;
	for my $node ($self->{cluster}->nodes)
	{
		my @lines = ((map { ("repo$_-path=$self->{base}/repo$_", "repo$_-bundle=y", "repo$_-retention-full=99") } @repos),
			qw(compress-type=lz4 start-fast=y log-level-file=off), "lock-path=$node->{directory}/lock", "spool-path=$node->{directory}/spool",
			(grep { !/^repo(\d)/ || "@repos" =~ $1 } @{ $self->{options} }), '[shop]', "pg1-path=$node->{data_directory}", "pg1-port=$node->{port}",
			'pg1-user=postgres', "pg1-socket-path=$self->{cluster}{sockets}");

		PatroniCluster::spew("$self->{base}/new.conf", join "\n", '[global]', @lines, '');
		rename "$self->{base}/new.conf", $self->conf($node) or die "could not rename a file: $!\n";
	}
	return;
}

# Returns the exit status, and dies unless that is wanted.
sub pgbackrest
{
	my ($self, @words) = @_;
	my ($status, @output) = PatroniCluster::run_command([ 'pgbackrest', '--config=' . $self->conf, '--stanza=shop', @words ], timeout => 600);

	die "pgbackrest @words: @output\n" if $status != 0 && !defined wantarray;
	return $status;
}

sub begin_archiving
{
	my ($self) = @_;

	archive_segment($self->{node});
	$self->use_repos(1, 2);
	$self->pgbackrest('stanza-create');
	for my $node ($self->{cluster}->nodes)
	{
		$node->{config}{postgresql}{parameters}{archive_command} = 'pgbackrest --config=' . $self->conf($node) . ' --stanza=shop archive-push %p';
		$node->write_config;
	}
	$self->{node}->reload;
	$self->{node}->wait_for_sql(q{SELECT current_setting('archive_command') ~ 'pgbackrest'});
	return;
}

# Returns the label.  The end of a backup is known only to the second, so this waits for the next one.
sub backup
{
	my ($self, $repo, @words) = @_;

	$self->pgbackrest("--repo=$repo", @words, 'backup');
	sleep 1;
	return readlink "$self->{base}/repo$repo/backup/shop/latest";
}

# Commit a row and archive it.  Returns the segment.
sub commit
{
	my ($self, $id) = @_;

	$self->{node}->sql("INSERT INTO record VALUES ($id)");
	return archive_segment($self->{node});
}

# The other member is cloned, and the primary's node is shut down.
sub fail_over
{
	my ($self) = @_;
	my ($cluster, $old) = @$self{qw(cluster node)};
	my ($new) = grep { $_ != $old } $cluster->nodes;

	remove_tree($new->{data_directory});
	$new->start;
	$cluster->wait_until_failover_ready;
	$old->stop;
	$self->{node} = $cluster->wait_for_leader(is => $new);
	$new->sql('CHECKPOINT');
	return;
}

# The rows after "pgbackrest restore" with these options and a promotion, or 'failed'.  With {archives}, the server then archives its timeline.
sub by_hand
{
	my ($self, @words) = @_;
	my $data = "$self->{base}/hand";
	my $server = bless { %{ $self->{node} }, data_directory => $data, port => PatroniCluster::free_port() }, ref $self->{node};
	my $command = 'pgbackrest --config=' . $self->conf . " --stanza=shop --pg1-path=$data --no-archive-async";

	remove_tree($data);
	return 'failed' if $self->pgbackrest("--pg1-path=$data", "--spool-path=$data.spool", "--recovery-option=restore_command=$command archive-get %f %p", @words, 'restore') != 0;
	PatroniCluster::spew("$data/postgresql.conf", join "\n", "port = $server->{port}", "listen_addresses = ''", "unix_socket_directories = '$self->{cluster}{sockets}'",
		qw(fsync=off hot_standby=off shared_buffers=16MB), $self->{archives} ? ('archive_mode = on', "archive_command = '$command archive-push %p'") : (), '');
	return 'failed' if pg_ctl($server, 'start') != 0;

	my $rows = $self->{cluster}->wait_for('the recovery by hand ends', sub { -e "$data/postmaster.pid" ? ($server->try_sql($ROWS))[1] : 'failed' }, every_ms => 200);

	archive_segment($server) if $self->{archives} && $rows ne 'failed';
	pg_ctl($server, qw(stop -m immediate)) if $rows ne 'failed';
	return $rows;
}

# The rows of "copy create" with these options, or 'refused'.  Its output is then in {output}.
sub copy
{
	my ($self, @words) = @_;
	my $node = $self->{node};

	$self->{output} = $node->ctl(qw(copy create), @words);
	return 'refused' if $self->{output} !~ /^0 /;

	my $host = decode_json(($self->{cluster}->patroni_ctl({ config => $node->{yaml} }, qw(copy list --format json)))[1])->[0]{Host};
	my (undef, $rows) = PatroniCluster::run_command([ qw(psql -XAt -U postgres -p 5432 -h), $host, '-c', $ROWS ]);

	$node->ctl(qw(copy remove));
	return $rows;
}

# Likewise for "restore".
sub restore
{
	my ($self, @words) = @_;

	$self->{output} = $self->{node}->ctl(qw(restore --force), @words);
	return $self->{output} =~ /^0 / ? $self->{node}->sql($ROWS) : 'refused';
}

# The options with which another cluster restores this one.
sub as_source { my ($self) = @_; return (qw(--copy --stanza shop --pgbackrest-config), $self->conf); }

1;
