# A dynamic configuration of more than 256 kB works wherever it is written or
# shown, a larger one than the limit is refused and changes nothing, and none
# costs the primary its lease.

use strict;
use warnings;

use PatroniCluster;
use POSIX ();
use Test::More;

use constant LIMIT => 320 * 1024;

my $json = JSON::PP->new->canonical;
my %call = (auth => 'operator:secret', timeout => 60);
my @rules = map { sprintf 'host application some_user 10.%d.%d.0/24 scram-sha-256', $_ / 256, $_ % 256 } 0 .. 3999;
my %parameters = map { ("app.setting_$_" => "value $_") } 1 .. 2000;

my $cluster = PatroniCluster->new('large', members => 2,
	dcs => { ttl => 10, retry_timeout => 3, postgresql => { pg_hba => [ 'local all all trust', 'host all all 127.0.0.1/32 trust',
				'host replication all 127.0.0.1/32 trust', @rules ] } },
	parameters => \%parameters,
	config => sub {
		delete $_[1]{postgresql}{pg_hba};
		$_[1]{restapi}{authentication} = { username => 'operator', password => 'secret' };
	});
$cluster->start;

my $leader = $cluster->wait_for_leader;
my ($standby) = $cluster->standbys;
my $offset = $leader->log_size;

sub stored { return $cluster->key('config'); }

# In seconds.
sub worker_cpu
{
	my ($node) = @_;
	my @stat = split / /, PatroniCluster::slurp('/proc/' . $node->worker_pid . '/stat') =~ s/.*\) //sr;

	return ($stat[11] + $stat[12]) / POSIX::sysconf(POSIX::_SC_CLK_TCK());
}

sub edit
{
	my ($node, $patch) = @_;

	return $node->try_sql("SELECT length(patroni.edit_config('" . $json->encode($patch) . "')::text)");
}

cmp_ok(length stored(), '>', 256 * 1024, 'bootstrap.dcs is written to the DCS');
is($standby->sql("SELECT count(*) FROM pg_hba_file_rules WHERE database = '{application}'"), 4000, 'pg_hba is complete');
is($standby->sql('SHOW app.setting_2000'), 'value 2000', 'so are the parameters');
is($standby->sql("SELECT jsonb_array_length(patroni.config() #> '{postgresql,pg_hba}')"), 4003, 'SQL shows all of it');
is($standby->sql('SELECT count(*) FROM patroni.member'), 2, 'and the members beside it');

# Each way to write it.
s/some_user/next_user/ for @rules;
my $config = $cluster->key_json('config');
splice @{ $config->{postgresql}{pg_hba} }, 3, 4000, @rules;
my ($status, $out, $err) = edit($standby, $config);
cmp_ok($out || 0, '>', 256 * 1024, 'patroni.edit_config() takes and returns all of it') or diag($err);
$leader->wait_for_sql("SELECT count(*) = 4000 FROM pg_hba_file_rules WHERE user_name = '{next_user}'");

$config->{postgresql}{parameters}{'app.setting_1'} = 'put';
is($leader->rest('/config', method => 'PUT', body => $config, %call)->{status}, 200, 'PUT /config takes it');
$standby->wait_for_sql("SELECT current_setting('app.setting_1') = 'put'");

($status, $out, $err) = $cluster->patroni_ctl('edit-config', '--force', '-p', 'app.setting_1=edited');
is($status, 0, 'edit-config changes it') or diag($err);
$standby->wait_for_sql("SELECT current_setting('app.setting_1') = 'edited'");

# Each way to exceed the limit.
my $before = stored();
my $room = LIMIT - length($json->encode($cluster->key_json('config'))) - length ',"a":""';
my $too_much = { a => 'x' x ($room + 1) };
my $refusal = qr/too large: 327681 bytes as JSON, the limit is 327680/;
my $response = $leader->rest('/config', method => 'PATCH', body => $too_much, %call);

like("$response->{status} $response->{content}", qr/^400 .*$refusal/, 'PATCH /config refuses one byte too many');
like((edit($leader, $too_much))[2], qr/22023: .*$refusal/, 'so does patroni.edit_config()');
($status, $out, $err) = $cluster->patroni_ctl({ input => $json->encode($too_much) }, 'edit-config', '--force', '--quiet', '--apply', '-');
like("$status $err", qr/^1 .*$refusal/s, 'and edit-config');
is($leader->rest('/config', method => 'PATCH', body => { a => 'x' x 900_000 }, %call)->{status}, 400, '900 kB are refused');
like((edit($leader, { a => $json->decode('[' x 64 . ']' x 64) }))[2], qr/22023: a: values are nested deeper than 64/,
	'so is deep nesting');
is($leader->rest('/replica?' . join '&', map {"tag_$_=1"} 1 .. 33)->{status}, 414, 'and a query with 33 parameters');
ok(stored() eq $before, 'nothing was changed');
is((edit($leader, { a => 'x' x $room }))[0], 0, 'the limit itself is accepted');

# Another program knows nothing of the limit.
my $worker_cpu = worker_cpu($leader);
$config->{a} = 'x' x 700_000;
$config->{postgresql}{parameters}{'app.setting_1'} = 'foreign';
$cluster->put_key('config', $json->encode($config)) or die 'could not write the configuration';
$_->wait_for_sql("SELECT current_setting('app.setting_1') = 'foreign' AND length(patroni.config() ->> 'a') = 700000")
  for $cluster->nodes;
is(($standby->try_sql('SELECT patroni.pause()'))[2], '', 'the cluster can be paused');
ok($cluster->key_json('config')->{pause}, 'and is');
is(($leader->try_sql('SELECT patroni.resume()'))[2], '', 'and resumed');
measured(sprintf 'three writes of 1 MB cost the primary\'s worker %.2f s of CPU', worker_cpu($leader) - $worker_cpu);

# The supervisor passes the configuration to a new worker.
my $restart_offset = $standby->log_size;
my $old_worker = $standby->worker_pid;
kill 'TERM', $old_worker;
$standby->wait_for_log(qr/\[(?!$old_worker\]|$standby->{supervisor_pid}\])\d+\] LOG:  connected to the DCS/, $restart_offset);
is((edit($standby, { a => undef }))[0], 0, 'a restarted worker takes commands');
$standby->wait_for_sql("SELECT NOT patroni.config() ? 'a'");

is($leader->sql('SELECT timeline_id FROM pg_control_checkpoint() WHERE NOT pg_is_in_recovery()'), 1, 'the primary is still the first');
is($leader->sql("SELECT patroni.status() #>> '{fence,refused_commits}'"), 0, 'and has refused no commit');
unlike($leader->log_text($offset), qr/demot|only a part/, 'its log reports no demotion and no incomplete view');

done_testing();
