# The lease page and the socket are removed from /dev/shm, as by systemd's RemoveIPC.  The fence still works, and they are restored.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('ipc', members => 2);
$cluster->start;
$cluster->create_writes_table;
my $leader = $cluster->settle;
my ($standby) = $cluster->standbys;
my $writer = $cluster->writer(interval_ms => 50);

sub files { my ($node) = @_; return map { '/dev/shm' . $node->page_name . $_ } '', '.sock'; }

my $postmaster = $standby->postmaster_pid;
is(unlink(files($standby)), 2, 'the files of the standby are removed');
$standby->wait_for_log(qr/created the lease page again/);
$cluster->settle;
isnt($standby->postmaster_pid, $postmaster, 'it restarts by itself');
like($standby->rest('/metrics')->{content}, qr/^patroni_fence_open\S+ 0$/m, '... with a closed fence');

$postmaster = $leader->postmaster_pid;
is(unlink(files($leader)), 2, 'those of the primary are removed');
like($standby->wait_for_finding('shared_memory_removed'), qr/"$leader->{name}"/, 'that is a reason');
my $worker = $leader->worker_pid;
kill 'TERM', $worker;
$cluster->wait_for('another worker runs', sub { ($leader->worker_pid // $worker) != $worker });
$cluster->settle;
$writer->wait_for_more(5);
is($leader->postmaster_pid, $postmaster, 'a primary that works is not restarted');

$leader->kill9_part('postmaster');
$leader->wait_for_log(qr/created the lease page again/);
$cluster->wait_for_leader;
$cluster->settle;
$cluster->is_soon(sub { $standby->findings->{verdict} }, 'healthy', 'after a crash it starts again');
is(scalar(grep { -e } map { files($_) } $cluster->nodes), 4, 'all files exist');

# as if the postmaster had had no file descriptor when it became ready
($standby) = $cluster->standbys;
my $file = "$standby->{data_directory}/postmaster.pid";
open my $handle, '+<', $file or die "could not open $file: $!";
seek $handle, -length("starting\n"), 2;
print {$handle} 'starting';
close $handle;
kill 'TERM', $standby->worker_pid;
$cluster->is_soon(sub { (split /\n/, PatroniCluster::slurp($file))[-1] }, 'ready   ', 'a status that the postmaster could not write is corrected');
$writer->stop;
is($cluster->lost_writes, 0, 'no acknowledged write is lost');

done_testing();
