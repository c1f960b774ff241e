# run as root
# With disk.discard_unarchived_wal_and_slots, a session whose slot would fill the volume is ended, but not before the limit.

use strict;
use warnings;

use DBI;
use PatroniCluster;
use SmallDisks;
use Test::More;

my $cluster = SmallDisks::start('in_use', disk => { discard_unarchived_wal_and_slots => JSON::PP::true });
my $leader = $cluster->settle;
my $session = DBI->connect("dbi:Pg:dbname=postgres;host=$cluster->{sockets};port=$leader->{port}", 'postgres', '', { PrintError => 0 });

ok($session->do(q{SELECT pg_create_physical_replication_slot('held', true, true)}), 'a session has a temporary slot');
is(SmallDisks::write_wal($leader, 12), '', 'WAL within the limit is written');
ok($session->do('SELECT'), '... and the session continues');

is(SmallDisks::write_wal($leader, 130), '', 'more WAL than the volume holds is written');
like($leader->log_text, qr/terminating process $session->{pg_pid} to release replication slot "held"/, 'the log names the session');
ok(!$session->do('SELECT'), 'which has ended');
is($leader->sql(q{SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'held'}), 0, 'its slot is gone');
unlike($leader->log_text, qr/No space left|volume is full/, 'the volume was never full');

done_testing();
