# run as root
# Without options, initdb gets checksums and no "trust".  A member does not run with a placeholder for a password.

use strict;
use warnings;

use Hosts;
use PatroniCluster;
use Test::More;

# The only member of a cluster whose pg_hba.conf is the one that initdb writes with these options.
sub new_member
{
	my ($name, @options) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, config => sub {
		delete $_[1]{postgresql}{pg_hba};
		$_[1]{postgresql}{listen} = "127.0.0.1,$_[1]{postgresql}{listen}" if $_[0]{host} ne '127.0.0.1';
		$_[1]{bootstrap}{initdb} = [ { locale => 'C' }, @options ];
	});

	return ($cluster->nodes)[0];
}

sub query
{
	my ($node, $password, $sql) = @_;

	return $node->{cluster}->run_on($node, 'env', "PGPASSWORD=$password", qw(psql -XAtw -h 127.0.0.1 -U postgres -p), $node->{port}, '-c', $sql);
}

sub start
{
	my ($node) = @_;

	$node->{cluster}->start_etcd;
	$node->start;
	return $node->{cluster}->wait_for('the cluster is created', sub { $node->{cluster}->key('initialize') && $node->rest('/primary')->{status} == 200 });
}

my $facts = q{SELECT current_setting('data_checksums'), string_agg(DISTINCT auth_method, ' ') FROM pg_hba_file_rules};

my $node = new_member('safe');
start($node);
like(query($node, $node->{passwords}{superuser}, $facts), qr/^0 on\|peer scram-sha-256\s*$/, 'a new cluster has checksums, and no rule with trust');
like(query($node, '', 'SELECT'), qr/^2 .*password/s, 'the superuser needs its password');
like($node->ctl('check'), qr/\A(?!.*"trust").*WAL is not archived/s, 'check has no remark about that');

# --- placeholders ---

my $offset = $node->log_size;
$node->{config}{restapi}{authentication} = { username => 'admin', password => 'CHANGE_ME_REST' };
$node->write_config;
$node->reload;
$node->soon_logs('a reload refuses a placeholder', qr/CHANGE_ME placeholder.*keeping the previous one/s, $offset);
is($node->rest('/reload', method => 'POST', auth => 'admin:CHANGE_ME_REST')->{status}, 403, '... which gives no access');
like($node->ctl('list'), qr/^0 .*Leader/s, 'patroni_ctl still works with that file');
$node->stop;
like($node->{cluster}->run_on($node, 'patroni_supervisor', @$_, $node->{yaml}),
	qr/^[1-9].*restapi.authentication.password.*CHANGE_ME placeholder/s, "patroni_supervisor @$_ refuses it")
  for ['--validate'], ['--check-migration'], [];

# --- the user's choice ---

$node = new_member('chosen', { auth => 'trust' }, { 'data-checksums' => JSON::PP::false });
start($node);
my $checksums = query($node, '', 'SHOW server_version_num') =~ /^0 1[5-7]/ ? 'off' : 'on';
like(query($node, '', $facts), qr/^0 $checksums\|trust\s*$/, 'options of initdb override the defaults');
like($node->ctl('check'), qr/without authentication, by the method "trust"/, 'check reports trust');
like($node->ctl(qw(check --format=json)), qr/"code": ?"trust_authentication"/, '... with its code');
$node->stop;

# --- a new package leaves a supervisor running that could not start again ---

SKIP:
{
	my $obstacle = Hosts::obstacle();

	skip "this needs a host with systemd: $obstacle", 3 if $obstacle;
	my $hosts = Hosts->new;
	my $file = '/etc/patroni_bgw/main.yml';
	my $get_pid = 'systemctl show --value -p MainPID patroni_supervisor@main';

	$hosts->boot(1);
	# The host's own copy of a container's policy would forbid the restart, as in DebianPatroni.pm.
	$hosts->on(1, 'rm -f /usr/sbin/policy-rc.d; cat > /root/services', input => PatroniCluster::slurp('compat/services.sh'));
	$hosts->on(1, "patroni_ctl setup --force --members 10.0.0.1 && cp $file /root/original.yml");
	$hosts->wait_for('the cluster runs', sub { $hosts->run_on(1, 'sleep 1; patroni_ctl list') =~ /Leader +\| running/ });
	my $pid = $hosts->on(1, $get_pid);

	$hosts->on(1, "sed '/^restapi:/,/password:/s/password: .*/password: CHANGE_ME/' /root/original.yml > $file");
	like($hosts->run_on(1, 'bash /root/services upgrade'), qr/^1 .*CHANGE_ME placeholder.*old program still runs/s, 'an upgrade reports the placeholder');
	is($hosts->on(1, $get_pid), $pid, '... and keeps the supervisor');
	$hosts->on(1, "cat /root/original.yml > $file && bash /root/services upgrade");
	$hosts->soon('without it, the supervisor is replaced', qr/^0 (?!$pid\b)[1-9]/, 1, $get_pid);
}

done_testing();
