# CitusLedger: clients that transfer amounts between accounts in different Citus groups, and their own record of it.
#
#   my $ledger = CitusLedger->new(nodes => [ $citus->group(0)->nodes ], database => 'citus');
#   $ledger->create;
#   $ledger->start;
#   $ledger->wait_for_transfers(20);
#   my $before = $ledger->mark;
#   ... create a restore point ...
#   my $after = $ledger->mark;
#   $ledger->stop;
#   ... restore ...
#   $ledger->undo($before, $after);
#   $ledger->check('the balances match the ledger');
#
# Each node has one client on its own host, which writes as "user" (postgres) whenever that node is a primary.

package CitusLedger;

use strict;
use warnings;

use Carp qw(croak);
use List::Util qw(first);
use PatroniCluster;
use Test::More;

use constant ACCOUNTS => 40;

# A transfer is recorded before it is sent, and again when it is acknowledged.  The rows are locked in the order of the
# accounts, so that clients cannot deadlock.
my $client = <<'END';
use IPC::Open2;
my ($file, $conninfo, $id, $pause, @pairs) = @ARGV;
open(my $ledger, '>>', $file) or die "$file: $!";
$SIG{PIPE} = 'IGNORE';
until (-e "$file.stop")
{
	my $pid = open2(my $from, my $to, qw(psql -XAtq -v ON_ERROR_STOP=1 -d), $conninfo);
	my $send = sub { syswrite($to, "$_[0]\n\\echo done\n") && (<$from> // '') eq "done\n" };
	my $is_up = $send->('');

	while ($is_up && !-e "$file.stop")
	{
		my ($one, $other) = split /,/, $pairs[ rand @pairs ];
		my $amount = (1 + int rand 99) * (rand() < 0.5 ? -1 : 1);
		my $book = sub { "UPDATE ledger_account SET balance = balance + $_[1] WHERE id = $_[0]; INSERT INTO ledger_entry VALUES ($_[0], $id);" };

		$id++;
		syswrite($ledger, "sent $id $one $other $amount\n");
		$is_up = $send->('BEGIN; ' . $book->($one, -$amount) . $book->($other, $amount) . 'COMMIT;');
		syswrite($ledger, "acknowledged $id\n") if $is_up;
		select(undef, undef, undef, $pause);
	}
	close $to;
	waitpid $pid, 0;
	sleep 1 unless -e "$file.stop";
}
END

# The options are nodes, database, user, and interval_ms between the transfers of a client (50).
sub new
{
	my ($class, %option) = @_;
	my $self = bless { user => 'postgres', interval_ms => 50, %option, n_clients => 0, undone => [] }, $class;

	$self->{cluster} = $self->{nodes}[0]{cluster};
	$self->{file} = PatroniCluster::make_directory("$self->{cluster}{base}/ledger") . "/$self->{database}";
	return $self;
}

# Use other nodes from now on, such as those on new hosts.  The clients must be stopped.
sub move_to { my ($self, @nodes) = @_; $self->{nodes} = \@nodes; return; }

# The output of a statement on the first of the nodes that is a primary.
sub sql
{
	my ($self, $sql) = @_;
	my $primary = $self->{cluster}->wait_for('a node of the ledger is a primary', sub {
		first { ($_->try_sql('SELECT pg_is_in_recovery()'))[1] eq 'f' } @{ $self->{nodes} };
	}, every_ms => 500);

	return $primary->sql($sql, database => $self->{database});
}

# Create the tables.  At least two worker groups must be registered.
sub create
{
	my ($self) = @_;

	$self->sql(qq{SET citus.shard_count = 4;
CREATE TABLE ledger_account (id int PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE ledger_entry (account int, transfer bigint);
SELECT create_distributed_table('ledger_account', 'id'), create_distributed_table('ledger_entry', 'account');
GRANT ALL ON ledger_account, ledger_entry TO "$self->{user}";
INSERT INTO ledger_account SELECT generate_series(1, ${\ACCOUNTS}), 0});
	$self->{pairs} = [ split /\n/, $self->sql(qq{WITH place AS (SELECT id, groupid FROM generate_series(1, ${\ACCOUNTS}) id
JOIN pg_dist_placement ON shardid = get_shard_id_for_distribution_column('ledger_account', id))
SELECT a.id || ',' || b.id FROM place a JOIN place b ON a.id < b.id AND a.groupid <> b.groupid}) ];
	croak 'all accounts are in one group' unless @{ $self->{pairs} };
	return;
}

sub start
{
	my ($self) = @_;

	unlink "$self->{file}.stop";
	for my $node (@{ $self->{nodes} })
	{
		my $conninfo = 'host=' . ($node->{sockets} // $node->{cluster}{sockets})
		  . " port=$node->{port} user=$self->{user} dbname=$self->{database} target_session_attrs=primary";

		$node->{cluster}->run_beside("ledger-$self->{database}-$node->{name}",
			[ $^X, '-e', $client, $self->{file}, $conninfo, 1e6 * ++$self->{n_clients}, $self->{interval_ms} / 1000, @{ $self->{pairs} } ],
			in => $node->{name});
	}
	return;
}

# The clients finish the transfers that they have begun.
sub stop
{
	my ($self) = @_;

	PatroniCluster::spew("$self->{file}.stop", '');
	$_->{cluster}->stop_beside("ledger-$self->{database}-$_->{name}", 0) for @{ $self->{nodes} };
	return;
}

sub lines { my ($self) = @_; return PatroniCluster::slurp($self->{file}) =~ /^(.*)\n/mg; }

# The current position in the ledger.
sub mark { my ($self) = @_; return scalar(() = $self->lines); }

# How many transfers were acknowledged since a mark.
sub acknowledged_since
{
	my ($self, $mark) = @_;
	my @lines = $self->lines;

	return scalar grep { /^acknowledged/ } @lines[ $mark .. $#lines ];
}

# Wait until so many more transfers are acknowledged.
sub wait_for_transfers
{
	my ($self, $count) = @_;
	my $mark = $self->mark;

	return $self->{cluster}->wait_for("$count transfers are acknowledged", sub { $self->acknowledged_since($mark) >= $count }, every_ms => 200);
}

# The cluster was restored to a moment between two marks.  What was sent from the second up to the mark $end (by default,
# until now) must be gone; what was not acknowledged before the first may be.
sub undo
{
	my ($self, $before, $after, $end) = @_;

	push @{ $self->{undone} }, [ $before, $after, $end // $self->mark ];
	return;
}

# {ID => {accounts, amount, fate}}; the fate is "kept", "gone" or "either".
sub transfers
{
	my ($self) = @_;
	my @lines = $self->lines;
	my %transfers;

	for my $position (0 .. $#lines)
	{
		my ($event, $id, $one, $other, $amount) = split / /, $lines[$position];

		$transfers{$id} //= { accounts => [ $one, $other ], amount => $amount, fate => 'either' };
		$transfers{$id}{$event} = $position;
	}
	for my $transfer (values %transfers)
	{
		my @undone = grep { $transfer->{sent} < $_->[2] } @{ $self->{undone} };

		$transfer->{fate} = 'kept' if defined $transfer->{acknowledged} && !grep { $transfer->{acknowledged} >= $_->[0] } @undone;
		$transfer->{fate} = 'gone' if grep { $transfer->{sent} >= $_->[1] } @undone;
	}
	return \%transfers;
}

# How the database differs from the ledger, as lines; '' if it does not.  The clients must be stopped.  A transaction
# that is still prepared in one group counts as half applied.
sub problems
{
	my ($self) = @_;
	my $transfers = $self->transfers;
	my %entries = map { split /\|/ } split /\n/, $self->sql(q{SELECT transfer, string_agg(account::text, ',' ORDER BY account) FROM ledger_entry GROUP BY 1});
	my %balances = map { split /\|/ } split /\n/, $self->sql('SELECT id, balance FROM ledger_account');
	my %expected = map { $_ => 0 } 1 .. ACCOUNTS;
	my @problems = map { "transfer $_ was never sent" } grep { !$transfers->{$_} } keys %entries;

	push @problems, 'no transfer has to be there' unless grep { $_->{fate} eq 'kept' } values %$transfers;
	for my $id (sort keys %$transfers)
	{
		my ($fate, $amount, $accounts) = @{ $transfers->{$id} }{qw(fate amount accounts)};

		push @problems, "transfer $id was acknowledged, and is lost" if !$entries{$id} && $fate eq 'kept';
		next unless $entries{$id};
		push @problems, "transfer $id was sent after the target, and is there" if $fate eq 'gone';
		push @problems, "transfer $id between @$accounts has entries for $entries{$id}" if $entries{$id} ne join ',', @$accounts;
		$expected{ $accounts->[0] } -= $amount;
		$expected{ $accounts->[1] } += $amount;
	}
	push @problems, map { "account $_ has " . ($balances{$_} // 'no row') . " instead of $expected{$_}" }
	  grep { ($balances{$_} // '') ne $expected{$_} } 1 .. ACCOUNTS;
	return join "\n", @problems;
}

# One test.
sub check
{
	my ($self, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;    ## no critic (ProhibitPackageVars)

	return is($self->problems, '', $name);
}

1;
