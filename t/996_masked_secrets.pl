# A client without a login and a member of pg_monitor see no value that can hold a secret, and a
# masked configuration that is written back keeps the real values.

use strict;
use warnings;

use JSON::PP;
use PatroniCluster;
use Test::More;

my $ldap = 'host all staff 192.0.2.0/24 ldap ldapserver=ldap.example ldapbasedn=dc=example ldapbinddn=cn=db ldapbindpasswd=hunter1';
my $cluster = PatroniCluster->new('masked', members => 1, config => sub { delete $_[1]{postgresql}{pg_hba} },
	dcs => { LONG_LEASE, slots => { feed => { type => 'physical' } }, ticket => { pin => 424242424, owner => 'hunter2' },
		postgresql => { pg_hba => [ $ldap, 'local all all trust', 'host all all all trust' ] } },
	parameters => { archive_command => 'KEY=hunter3 true', 'vault.key' => 'hunter4', work_mem => '8MB' });
my ($node) = $cluster->nodes;
my $secret = qr/hunter\d|424242424/;
my @paths = qw(/config /overview /cluster /patroni /node /rolling_restart /metrics /history);
my $login = 'operator:rest';

sub watch { my ($sql) = @_; return $node->sql("SET SESSION AUTHORIZATION watcher; $sql"); }
sub send_config { my ($method, $body) = @_; return $node->rest('/config', method => $method, body => $body, auth => $login, timeout => 60); }

$cluster->start;
$cluster->settle;
$node->sql('CREATE EXTENSION IF NOT EXISTS patroni_bgw; CREATE ROLE watcher IN ROLE pg_monitor');
# The event of this change quotes the start of the configuration.
$node->sql(q{SELECT patroni.replace_config('{"a": "hunter5"}' || patroni.config())});
$cluster->put_key(rolling => encode_json({ operation => 'restart', state => 'done', message => 'finished', steps => [],
			archive_command => 'hunter6', config_patch => { b => 'hunter7' } }));
$node->soon_true('a superuser sees the secrets', q{SELECT patroni.snapshot()::text ~ 'hunter6' AND patroni.config()::text ~ 'hunter5'});
like($node->sql('TABLE patroni.setting'), qr/hunter3/, '... also among the settings');

# --- pg_monitor ---

my @views = split /\n/, $node->sql(q{SELECT viewname FROM pg_views WHERE schemaname = 'patroni'});
unlike(watch("SELECT patroni.$_()"), $secret, "pg_monitor finds no secret in $_()") for qw(config status snapshot);
unlike(watch(join '', map { "TABLE patroni.$_;" } @views), $secret, '... nor in a view');
is(watch(q{SELECT c #>> '{postgresql,parameters,work_mem}', c #>> '{slots,feed,type}', c #>> '{postgresql,pg_hba}' FROM patroni.config() c}),
	'8MB|physical|["***", "***", "***"]', 'it sees the other values');
is(watch(q{SELECT message FROM patroni.rolling}), 'finished', '... and the progress of an operation');
is(watch(q{SELECT setting FROM patroni.setting WHERE name IN ('loop_wait', 'name') ORDER BY name}), "1\nnode1", '... and the other settings');
like(watch(q{TABLE patroni.event}), qr/configuration: \{"a": "\*\*\*"/, '... and the event of the change');

# --- the REST API without access control ---

$cluster->wait_for('the REST API has the operation', sub { $node->rest('/rolling_restart')->{json}{message} });
unlike($node->rest($_)->{content}, qr/$secret|\A\z/, "without access control, $_ has no secret") for @paths;
my $overview = $node->rest('/overview')->{json};
ok(@{ $overview->{events} } && @{ $overview->{slots} } && !$overview->{restricted}, 'the web UI has its details, as nobody can log in');

# --- with a password ---

$node->{config}{restapi}{authentication} = { username => 'operator', password => 'rest' };
$node->reconfigure;
$cluster->wait_for('the password is in force', sub { $node->rest('/overview')->{json}{restricted} });
unlike($node->rest($_)->{content}, qr/$secret|\A\z/, "without the password, $_ has no secret") for @paths;
like($node->rest($_, auth => $login)->{content}, $secret, "with it, $_ is complete") for qw(/config /overview /rolling_restart);
is($node->rest('/config', auth => 'operator:wrong')->{status}, 401, 'a wrong password is reported');

# --- writing a masked configuration back ---

my $real = $cluster->key_json('config');
my $masked = $node->rest('/config')->{json};
for my $method (qw(PUT PATCH))
{
	$real->{maximum_lag_on_failover} = ++$masked->{maximum_lag_on_failover};
	is(send_config($method, $masked)->{status}, 200, "$method accepts the masked configuration");
	is_deeply($cluster->key_json('config'), $real, '... and changes only what was edited');
}
for my $patch ({ postgresql => { pg_hba => [ '***', '***', '***', 'host all all all reject' ] } }, { other => '***' })
{
	like(send_config(PATCH => $patch)->{content}, qr/only stands for a hidden value/, 'a mask whose value is not known is refused');
}
like($node->ctl(qw(edit-config --force --pg archive_command='***')), qr/^1 .*only stands for a hidden value/s, '... also by patroni_ctl');
is_deeply($cluster->key_json('config'), $real, '... and nothing has changed');

done_testing();
