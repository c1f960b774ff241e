# No change of the configuration locks a cluster out of its configuration: what members cannot use is refused, and where
# it is in the store all the same, everything else takes effect.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my %as = (auth => 'operator:rest');
my @standby = ('--host', '127.0.0.1:1');
my $cluster = PatroniCluster->new('lockout', members => 2, dcs => { ttl => 20 }, parameters => { work_mem => '5MB' }, config => sub {
	my ($node, $config) = @_;

	$config->{restapi}{authentication} = { username => 'operator', password => 'rest' };
});
my ($one, $two) = $cluster->nodes;
my ($status, $out, $err);

$cluster->start;
my $before = $cluster->key('config');

# --- whoever writes is refused, with the key and the reason ---

my $reason = 'standby_cluster: a host cannot include a port; set "port"';

for my $node ($one, $two)
{
	for my $method ('PATCH', 'PUT')
	{
		my $answer = $node->rest('/config', method => $method, %as, body => { standby_cluster => { host => '127.0.0.1:1' } });

		is("$answer->{status} $answer->{content}", "400 $reason", "$method on $node->{name}");
	}
}
($status, $out, $err) = $one->try_sql(q{SELECT patroni.edit_config('{"standby_cluster": {"host": "127.0.0.1:1"}, "pause": true}')});
like("$out$err", qr/\Q$reason\E/, 'SQL');
($status, $out, $err) = $cluster->patroni_ctl('edit-config', '--force', '-s', 'standby_cluster.host=127.0.0.1:1');
is("$status $err", "1 Error: $reason", 'edit-config');
($status, $out, $err) = $cluster->patroni_ctl('demote-cluster', '--force', @standby);
like("$status $err", qr/^1 Error: Failed to demote .*\Q$reason\E/, 'demote-cluster');
is($cluster->key('config'), $before, 'nothing was written');

# --- another program writes it all the same ---

sub follows
{
	my ($what) = @_;

	for my $value ('true', 'false')
	{
		my $config = $cluster->key_json('config');

		$config->{pause} = $value eq 'true' ? JSON::PP::true : JSON::PP::false;
		$cluster->put_key('config', JSON::PP::encode_json($config));
		$_->soon_true("$what: pause is $value", "SELECT patroni.status() -> 'cluster' ->> 'pause' = '$value'") for $cluster->nodes;
	}
}

my %offset = map { $_->{name} => $_->log_size } $cluster->nodes;
$cluster->edit_config({ standby_cluster => { host => '127.0.0.1:1', port => 5432 }, maximum_lag_on_failover => 'some' });
$_->soon_logs('members say which key they leave out, and why',
	qr/WARNING:  ignoring invalid setting "standby_cluster" in the dynamic configuration\n.*\Q$reason\E/,
	$offset{ $_->{name} }) for $cluster->nodes;
follows('with a section of another program');
$one->sql(q{SELECT patroni.edit_config('{"postgresql": {"parameters": {"work_mem": "6MB"}}}')});
$_->soon_true('a parameter is in force', "SELECT setting = '6144' FROM pg_settings WHERE name = 'work_mem'") for $cluster->nodes;
is($two->rest('/config', method => 'PATCH', %as, body => { pause => JSON::PP::true })->{status}, 200, 'REST pauses');
($status, $out, $err) = $cluster->patroni_ctl('resume', '--wait');
is($status, 0, 'the command line resumes') or diag("$out\n$err");

# Servers and supervisors that are started now go by the rest as well.
$two->stop;
$two->start;
$cluster->wait_until_streaming;
is($two->sql('SHOW work_mem'), '6MB', 'a member that is started again has the other keys');
follows('after a start');

my $refusal = "SELECT count(*) FROM patroni.explain() WHERE reason LIKE '%standby_cluster section is invalid'";
$cluster->is_soon(sub { $one->sql($refusal) }, 1, 'nobody is promoted in what may be meant as a standby cluster');

# --- the way out ---

($status, $out, $err) = $cluster->patroni_ctl('edit-config', '--force', '-s', 'standby_cluster=null');
is($status, 0, 'edit-config removes the section') or diag("$out\n$err");
is($cluster->key_json('config')->{standby_cluster}, undef, 'it is gone');
$cluster->is_soon(sub { $one->sql($refusal) }, 0, 'the standby may lead again');
is($cluster->key_json('config')->{maximum_lag_on_failover}, 'some', 'and refuses no change because of another one');

done_testing();
