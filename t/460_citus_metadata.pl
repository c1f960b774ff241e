# The Citus metadata follows the DCS in every database, prepared transactions are recovered after a failover,
# the coordinator obeys Patroni's calls, and "patroni_ctl check" reports what is wrong.

use strict;
use warnings;

use CitusCluster;
use PatroniCluster;
use POSIX ();
use Test::More;

plan skip_all => CitusCluster::MISSING unless CitusCluster::is_installed();

my $other = q{it's "other"};
my $citus = CitusCluster->new('metadata', dcs => { LONG_LEASE }, parameters => { log_statement => 'mod' });
my @in = (database => CitusCluster::DATABASE);

sub leader_of { my ($number) = @_; return $citus->group($number)->wait_for_leader; }
sub sql_or_empty { my ($node, @arguments) = @_; return ($node->try_sql(@arguments))[1]; }

# The rows of pg_dist_node as they should be.
sub wanted_rows
{
	my @nodes = grep { $_->is_started && !$_->{config}{tags}{noloadbalance} } $citus->nodes;

	return join "\n", map { "$_->{group}|$_->{port}|" . ($_ == leader_of($_->{group}) ? 'primary' : 'secondary') }
	  sort { $a->{port} <=> $b->{port} } @nodes;
}

sub is_registered
{
	my ($what, $database) = @_;

	for my $number (0 .. 2)
	{
		$citus->is_soon(sub {
			sql_or_empty(leader_of($number), 'SELECT groupid, nodeport, noderole FROM pg_dist_node ORDER BY 2',
				database => $database // CitusCluster::DATABASE);
		}, wanted_rows(), "$what: group $number has all rows");
	}
	return;
}

sub reconfigure
{
	my ($change, @nodes) = @_;

	for my $node (@nodes)
	{
		$change->($node->{config}, $node);
		$node->reconfigure;
	}
	return;
}

sub check_says
{
	my ($number, $pattern, $what) = @_;
	my %of_group = (config => leader_of($number)->{yaml});
	my $out;

	$citus->wait_for($what, sub { ($out = ($citus->patroni_ctl(\%of_group, 'check'))[1]) =~ $pattern }, or_undef => 1);
	return like($out, $pattern, $what);
}

$citus->start;
is_registered('a new cluster');
$citus->coordinator_sql(<<'END_OF_SQL');
SET citus.shard_count = 2;
CREATE TABLE account (id int PRIMARY KEY, balance int);
SELECT create_distributed_table('account', 'id');
INSERT INTO account SELECT i, 0 FROM generate_series(1, 20) i;
END_OF_SQL

# A row that each worker stores.
my %id = map { $_ => $citus->coordinator_sql(
	"SELECT min(id) FROM generate_series(1, 20) id JOIN pg_dist_placement ON shardid = get_shard_id_for_distribution_column('account', id) WHERE groupid = $_") } 1, 2;

# No recovery ends this one, because there is no group 9.  It grows old for the last test.
leader_of(2)->sql(q{BEGIN; PREPARE TRANSACTION 'citus_9_1_1_0'});

# --- secondaries ---

my ($standby) = $citus->group(1)->standbys;
reconfigure(sub { $_[0]{tags}{noloadbalance} = JSON::PP::true }, $standby);
is_registered('a standby with noloadbalance');
reconfigure(sub { delete $_[0]{tags}{noloadbalance} }, $standby);
is_registered('without the tag again');

my ($reader) = $citus->group(0)->standbys;
$citus->is_soon(sub {
	local $ENV{PGOPTIONS} = '-c citus.use_secondary_nodes=always';
	sql_or_empty($reader, 'SELECT count(*) FROM account', @in);
}, 20, 'a standby of the coordinator reads from the secondaries');

# --- a second database, and a new password ---

reconfigure(sub { $_[0]{citus}{databases} = [$other] }, $citus->nodes);
my $quoted_other = q{'it\'s "other"'};
is_registered('a database added by a reload', $quoted_other);

my $password = "new' pass\\word $$";
(my $literal = $password) =~ s/'/''/g;
leader_of($_)->sql("SET log_statement = none; SET citus.enable_alter_role_propagation = off; ALTER ROLE postgres PASSWORD '$literal'") for 0 .. 2;
reconfigure(sub { $_[0]{postgresql}{authentication}{superuser}{password} = $password }, $citus->nodes);
for my $number (0 .. 2)
{
	$citus->is_soon(sub { sql_or_empty(leader_of($number), 'SELECT count(*) FROM account', @in) }, 20,
		"group $number connects to the others with the new password");
}
is(scalar(grep { $_->log_text =~ /word $$/ } $citus->nodes), 0, 'the password is in no log');

# --- Patroni's calls ---

my $HOLDS = q{SELECT count(*) FROM pg_stat_activity WHERE state = 'idle in transaction' AND query ~ 'citus_pause_node'};

sub call
{
	my ($path, $type, $leader, $timeout) = @_;
	my $answer = leader_of(0)->rest($path, method => 'POST', auth => 'operator:rest%20secret', timeout => 120,
		body => { type => $type, group => 1, leader => $leader, timeout => $timeout, cooldown => 60 });

	return "$answer->{status} $answer->{content}";
}

sub write_to
{
	my ($number) = @_;
	my ($status, undef, $err) = leader_of(0)->try_sql("SET lock_timeout = 500; UPDATE account SET balance = 0 WHERE id = $id{$number}", @in);

	return $status == 0 ? 'written' : $err =~ /lock timeout/ ? 'waits' : $err;
}

is(call('/citus', 'before_demote', $standby->{name}, 600), '200 OK', 'a call of a standby is answered');
is($citus->coordinator_sql($HOLDS), 0, 'and ignored');
is(call('/mpp', 'before_demote', leader_of(1)->{name}, 600), '200 OK', 'before_demote is answered');
$citus->is_soon(sub { $citus->coordinator_sql($HOLDS) }, 2, 'a transaction is open in each database');
is(write_to(1), 'waits', 'the writers of that group wait');
is(write_to(2), 'written', 'those of another group do not');

my ($next) = $citus->group(2)->standbys;
$citus->group(2)->switch_to($next);
$citus->wait_for_metadata;
is(write_to(2), 'written', 'another group switches over meanwhile');
is(write_to(1), 'waits', 'and the first is still held');
call('/citus', 'after_promote', leader_of(1)->{name}, 600);
$citus->is_soon(sub { write_to(1) }, 'written', 'after_promote ends the transaction');

my $offset = leader_of(0)->log_size;
call('/citus', 'before_demote', leader_of(1)->{name}, 1);
leader_of(0)->wait_for_log(qr/resuming the writers of Citus group 1: no new primary appeared/, $offset);
$citus->is_soon(sub { $citus->coordinator_sql($HOLDS) }, 0, 'without after_promote it ends after the timeout');

call('/citus', 'before_demote', leader_of(1)->{name}, 5);
my @processes = grep { (eval { PatroniCluster::slurp("/proc/$_/comm") } // '') =~ /^patroni_citus/ } leader_of(0)->pids('all');
cmp_ok(scalar @processes, '>=', 2, 'each database has a process');
kill 'STOP', @processes;
$citus->is_soon(sub { write_to(1) }, 'written', 'and also if those are frozen');
kill 'KILL', @processes;

# --- a switchover of the coordinator ---

$citus->group(0)->switch_to($reader);
$_->wait_until_published for $citus->groups;
is_registered('a new coordinator');
is_registered('a new coordinator, second database', $quoted_other);

# --- check ---

my $CITUS_PROBLEM = qr/metadata in database|prepared transactions|Citus(?! does not verify)|a query failed/;
check_says(0, qr/\A(?!.*$CITUS_PROBLEM).*^Members: \d+/ms, 'check finds no problem with Citus');
$citus->check_reports(leader_of(0), 'citus_unverified');

leader_of(1)->sql("UPDATE pg_dist_node SET nodeport = 1 WHERE groupid = 2 AND noderole = 'primary'", @in);
check_says(1, qr/stale metadata in database "citus": the primary of group 2 is .*, but pg_dist_node has \S+:1$/m, 'check reports a stale row');
check_says(1, qr/Citus cannot connect to group 2 at \S+:1 /, 'and a node that Citus cannot connect to');
$citus->check_reports(leader_of(1), qw(citus_metadata citus_cannot_connect));
leader_of(1)->sql("UPDATE pg_dist_node SET nodeport = $next->{port} WHERE nodeport = 1", @in);

$citus->group(2)->edit_config({ synchronous_mode => JSON::PP::false });
check_says(2, qr/synchronous_mode is off in Citus group 2/, 'check reports that synchronous mode is off');
$citus->check_reports(leader_of(2), 'citus_asynchronous');

# --- a frozen worker, with a session that waits for it and an orphaned prepared transaction ---

my $group = $citus->group(1);
my $old = leader_of(1);
$group->wait_until_synchronous;

# As if the coordinator had committed, and COMMIT PREPARED had been lost.  Recovery must not see one without the other.
my $shard = $citus->coordinator_sql("SELECT get_shard_id_for_distribution_column('account', $id{1})");
my $recovery_lock = PatroniCluster::spawn([ 'psql', '-XAtq', "host=$citus->{sockets} port=$reader->{port} user=postgres dbname=citus", '-c',
		"BEGIN; LOCK pg_dist_transaction; INSERT INTO pg_dist_transaction (groupid, gid) VALUES (1, 'citus_0_1_999999_0'); "
		  . "DO \$\$ BEGIN WHILE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'prepared') LOOP PERFORM pg_sleep(0.05); END LOOP; END \$\$; COMMIT" ], '/dev/null');
$reader->wait_for_sql("SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND query ~ '^BEGIN; LOCK'");
$old->sql("SET citus.enable_manual_changes_to_shards = on; BEGIN; UPDATE account_$shard SET balance = 7 WHERE id = $id{1}; PREPARE TRANSACTION 'citus_0_1_999999_0'", @in);
$old->freeze('all');
$reader->sql('SET citus.enable_ddl_propagation = off; CREATE ROLE prepared');
waitpid $recovery_lock, 0;

my $stuck = PatroniCluster::spawn([ 'psql', '-XAtq', "host=$citus->{sockets} port=$reader->{port} user=postgres dbname=citus", '-c',
		'UPDATE account SET balance = balance' ], '/dev/null');
$group->wait_for_leader(not => $old);
$citus->wait_for_metadata;
$citus->is_soon(sub { sql_or_empty($reader, "SELECT balance FROM account WHERE id = $id{1}", @in) }, 7,
	'after the failover of a frozen worker, its prepared transaction is committed');
$citus->wait_for('the waiting session ends', sub { waitpid($stuck, POSIX::WNOHANG()) != 0 });
is(write_to(1), 'written', 'and the group accepts writes');
$old->thaw;
$group->wait_until_published;
is_registered('the former primary is back');

check_says(2, qr/database "postgres" has 1 prepared transactions of Citus group 9 /, 'check reports an old prepared transaction');
$citus->check_reports(leader_of(2), 'citus_prepared');

done_testing();
