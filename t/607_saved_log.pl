# A rewind and a clone keep the server log.  It goes to the state directory, like diverged WAL, if the parent of the data
# directory is not writable.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('saved-log', members => 2, dcs => { LONG_LEASE }, parameters => { logging_collector => 'on' });
my ($one, $two) = $cluster->nodes;
my $state = PatroniCluster::make_directory("$cluster->{base}/state");

# The directory that the supervisor names, and the text in it.
sub saved_log
{
	my ($offset) = @_;

	$one->wait_for_log(qr/saved the server log/, $offset);
	$cluster->wait_until_streaming;
	my ($path) = substr($one->log_text, $offset) =~ /saved the server log in "(.*)"/;
	return ($path, join '', map { PatroniCluster::slurp($_) } glob quotemeta($path) . '/*');
}

$one->{config}{postgresql}{pgpass} = "$state/pgpass";
$one->write_config;
$cluster->start;
$cluster->wait_until_failover_ready;
$one->try_sql('SELECT before_the_failure');
$one->freeze_senders;
$one->sql('SET synchronous_commit = local; CREATE TABLE diverged ()');
$one->kill9;
$cluster->wait_for_leader(is => $two);

chmod 0555, $one->{directory};
my $offset = $one->log_size;
$one->start(environment => { STATE_DIRECTORY => $state });
my ($path, $text) = saved_log($offset);
chmod 0755, $one->{directory};
like($one->log_text, qr/saved diverged WAL .* in "\Q$state\E\/.*running pg_rewind/s, 'the former primary saves its WAL in the state directory, and rejoins');
like($text, qr/before_the_failure/, 'its log survives the rewind');
like(join('', $cluster->patroni_ctl({ config => $one->{yaml} }, 'check')), qr/server log from before a repair is kept in\s+\Q$path\E/, 'check says where');

$one->try_sql('SELECT before_the_clone');
$offset = $one->log_size;
$two->sql("SELECT patroni.reinitialize('$one->{name}')");
($path, $text) = saved_log($offset);
like($text, qr/before_the_clone/, 'its log survives a clone');
like($path, qr/^\Q$one->{data_directory}\E[.]server-log/, '... beside the data directory, now that this is possible');
$cluster->patroni_ctl({ config => $one->{yaml} }, qw(discard --force));
ok(!-e $path, 'discard removes the copy');

done_testing();
