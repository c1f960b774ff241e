# "upgrade" converts what a plain pg_upgrade does, with the same result, and no code runs with more rights than its author's.
# What it refuses, "upgrade check" refuses.  SEED chooses the mixtures of owners, and MIXTURES their number.

use strict;
use warnings;

use CopyAdvice qw(dump_of);
use OwnerSchemas qw(PLAIN ROLES_SQL check_extensions extensions_sql marks mixtures_sql);
use PatroniCluster;
use Test::More;

plan skip_all => 'needs two versions, as in TEST@17-18' unless $ENV{NEXT_BINDIR};

my ($seed, $count) = ($ENV{SEED} // 1, $ENV{MIXTURES} // ($ENV{PATRONI_TEST_LONG} ? 400 : 20));
my ($to) = (PatroniCluster::run_command([ "$ENV{NEXT_BINDIR}/postgres", '--version' ]))[1] =~ /(\d+)/;
my $cluster = PatroniCluster->new('differential', members => 1, dcs => { LONG_LEASE }, parameters => { autovacuum => 'off', max_locks_per_transaction => 512 },
	config => sub { unshift @{ $_[1]{postgresql}{pg_hba} }, 'local replication postgres trust' });
my ($node) = $cluster->nodes;
my $file = "$node->{directory}/marks";
my $plain = PatroniCluster::make_directory("$node->{directory}/plain");
my @target = ('--to', $to, '--bin-dir', $ENV{NEXT_BINDIR});
my @databases = qw(extensions mixed);
my ($extensions_sql, @extensions) = extensions_sql(@ENV{qw(PG_BINDIR NEXT_BINDIR)});
my $analyzed_sql = q{SELECT schemaname, tablename, attname FROM pg_stats WHERE schemaname !~ '^(pg_|information)' AND NOT inherited ORDER BY 1, 2, 3};

sub run_in { my ($database, $sql) = @_; return $node->sql($sql, database => $database, timeout => 600); }

# The entries of a dump, sorted, because pg_dump refreshes materialized views in an order that depends on their OIDs.
sub entries_of { my (@arguments) = @_; return [ sort split /^(?=--\n-- )/m, dump_of(@arguments) =~ s/\n+/\n/gr ]; }

# Run a script for the plain cluster, which has only a socket in its directory.  Returns the exit status and the output.
sub plainly
{
	my ($script) = @_;

	return join ' ', PatroniCluster::run_command([ PatroniCluster::as_user(), 'env', 'PGOPTIONS=' . PLAIN, 'PGUSER=postgres', "PGHOST=$plain", "PGPORT=$node->{port}",
			"old=$ENV{PG_BINDIR}", "new=$ENV{NEXT_BINDIR}", 'sh', '-ec', "cd $plain; $script" ], timeout => 900);
}

$cluster->start_etcd;
$node->start;
$cluster->settle;
$node->sql(ROLES_SQL . join '', map { "CREATE DATABASE $_ STRATEGY file_copy;" } @databases);
run_in('extensions', $extensions_sql);
run_in('mixed', mixtures_sql($file, $seed, $count));
check_extensions(@extensions);
my $analyzed = run_in('mixed', $analyzed_sql);

# The value of a column that was added with a default is checked, and cannot be left out as statistics can.
$node->sql(<<'END');
CREATE SCHEMA odd AUTHORIZATION a; SET ROLE a; CREATE DOMAIN odd.d AS int; CREATE TABLE odd.t AS SELECT 1 AS id; ALTER TABLE odd.t ADD d odd.d DEFAULT 1;
ALTER DOMAIN odd.d ADD CHECK (pg_notify('c', '') IS NOT NULL)
END
like($node->ctl(qw(upgrade check), @target), qr/^1 .*type \S*odd\S* of role "a" would call \S*pg_notify/s, 'the check finds a call that would run as a superuser');
$node->sql('SET client_min_messages = error; DROP SCHEMA odd CASCADE');

like(plainly(<<"END"), qr/^0 /, 'a plain pg_upgrade converts a base backup');
"\$old/pg_basebackup" -h $cluster->{sockets} -D old -c fast -N
printf '%s\\n' "unix_socket_directories = '$plain'" "listen_addresses = ''" 'max_locks_per_transaction = 512' 'fsync = off' > old/postgresql.conf
echo 'local all all trust' > old/pg_hba.conf
"\$old/pg_ctl" -D old -l log start; "\$old/pg_ctl" -D old stop
"\$new/initdb" -D new -N -U postgres --wal-segsize=@{[ $node->sql(q{SELECT pg_size_bytes(current_setting('wal_segment_size')) >> 20}) ]} \\
	@{[ $node->sql('SHOW data_checksums') eq 'on' ? '--data-checksums' : $to >= 18 ? '--no-data-checksums' : '' ]}
cp old/postgresql.conf new; cp old/pg_hba.conf new
"\$new/pg_upgrade" --link --no-sync -b "\$old" -d old -D new
END
like($node->ctl(qw(upgrade --force), @target), qr/^0 .*Success/s, '... and so does the command');
is(marks($file), '', "with seed $seed, no call of another role has run as a superuser");
is(run_in('mixed', $analyzed_sql), $analyzed, 'all columns have their statistics');

like(plainly('"$new/pg_ctl" -D new -l log start'), qr/^0 /, 'the plain cluster starts');
{
	local $ENV{PG_BINDIR} = $ENV{NEXT_BINDIR};
	my $other = { port => $node->{port}, cluster => { sockets => $plain } };

	is_deeply(entries_of($node, $_), entries_of($other, $_), "database $_ is the same in both") for @databases;
}
plainly('"$new/pg_ctl" -D new -m immediate stop');
done_testing();
