# CitusKeys: the keys of a Citus cluster on one kind of DCS, compared with Patroni's.  It needs no Citus: the members have no
# section "bootstrap", so they only publish their keys and wait.  Group 2 is written by Patroni's own DCS client.

package CitusKeys;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT_OK = qw(keys_cluster test_keys);

use CitusCluster;
use Test::More;

my $patroni_group = <<'END_OF_TEXT';
import sys, time, yaml
from patroni.dcs import get_dcs

config = yaml.safe_load(open(sys.argv[1]))
config.update(ttl=600, loop_wait=10, retry_timeout=60)
dcs = get_dcs(config)
dcs.get_cluster()
assert dcs.initialize(create_new=True, sysid='7277694203142172922')
dcs.get_cluster()
assert dcs.set_config_value('{"ttl":600,"synchronous_mode":true}')
assert dcs.touch_member({'conn_url': 'postgres://127.0.0.1:2/postgres', 'api_url': 'http://' + config['restapi']['listen'] + '/patroni',
                         'state': 'running', 'role': 'primary'})
dcs.get_cluster()
assert dcs.attempt_to_acquire_leader()
time.sleep(3600)
END_OF_TEXT

# Three groups of one node; the options are those of CitusCluster.
sub keys_cluster
{
	my ($name, %option) = @_;

	return CitusCluster->new($name, groups => 3, members => 1, %option, config => sub { delete $_[1]{bootstrap} });
}

# The groups as a member sees them: "0:node1 2:*node3:on", with the leader marked and the synchronous mode unless it is off.
sub groups_of
{
	my ($node) = @_;
	my @words;

	for my $group (@{ $node->rest('/overview')->{json}{citus}{groups} // [] })
	{
		my @names = map { ($_->{name} eq ($group->{leader} // '') ? '*' : '') . $_->{name} } @{ $group->{members} };

		push @words, join ':', $group->{group}, @names, grep { $_ ne 'off' } $group->{synchronous_mode};
	}
	return "@words";
}

sub listed
{
	my ($cluster, $program, $option, @words) = @_;
	my ($status, $out, $err) = $cluster->$program($option, 'list', '-f', 'json', @words);

	return $err if $status != 0;
	return join ' ', map { "$_->{Group}:" . ($_->{Role} eq 'Leader' ? '*' : '') . $_->{Member} } @{ JSON::PP::decode_json($out) };
}

# The DCS must be running.  $module is the one that Patroni needs for it, or undef if Patroni cannot use this DCS.
sub test_keys
{
	my ($cluster, $what, $module) = @_;
	my ($coordinator, $worker, $theirs) = $cluster->nodes;
	my $option = { environment => $cluster->{store} ? $cluster->{store}->environment : {} };
	my $has_patroni = $module && (PatroniCluster::run_command([ '/usr/bin/python3', '-c', "import patroni, $module" ]))[0] == 0;
	my ($status, $err);

	$_->start for $coordinator, $worker;
	$cluster->is_soon(sub { groups_of($_) }, '0:node1 1:node2', "$what: $_->{name} sees both groups") for $coordinator, $worker;
	is(join(' ', map { $_->{name} } @{ $worker->rest('/cluster')->{json}{members} }) =~ s/node2//r, '', "$what: a group has only its own members");

	if ($module)
	{
	  SKIP: { skip "Patroni or its module $module is not installed", 1 unless $has_patroni; }
		return unless $has_patroni;
		$cluster->run_beside('patroni-group', [ 'env', map({ "$_=$option->{environment}{$_}" } keys %{ $option->{environment} }),
				'/usr/bin/python3', '-c', $patroni_group, $theirs->{yaml} ]);
	}
	else
	{
		for my $key ([ config => '{"synchronous_mode":true}' ], [ 'members/node3' => '{"state":"running"}' ], [ leader => 'node3' ])
		{
			$cluster->wait_for("the key $key->[0] is written", sub { $cluster->group(2)->put_key(@$key) });
		}
	}
	$cluster->is_soon(sub { groups_of($_) }, '0:node1 1:node2 2:*node3:on', "$what: $_->{name} sees a new group") for $coordinator, $worker;
	for my $program ('patroni_ctl', $module ? 'patronictl' : ())
	{
		$cluster->is_soon(sub { listed($cluster, $program, $option) }, '0:node1 1:node2 2:*node3', "$what: $program lists all groups");
		$cluster->is_soon(sub { listed($cluster, $program, $option, '--group', 1) }, '1:node2', "$what: $program lists one group");
	}

	($status, undef, $err) = $cluster->patroni_ctl(qw(edit-config --group 2 --force -s synchronous_mode=quorum));
	is($status, 0, "$what: edit-config --group") or diag($err);
	$cluster->is_soon(sub { groups_of($coordinator) }, '0:node1 1:node2 2:*node3:quorum', "$what: it changes that group only");
	if ($module)
	{
		$cluster->is_soon(sub { (($cluster->patronictl($option, qw(show-config --group 2)))[1] =~ /^synchronous_mode: (\w+)/m)[0] }, 'quorum',
			"$what: Patroni finds what it wrote");
	}

	# on Kubernetes, no member of its group is left to remove the key
	$worker->kill9;
	$cluster->is_soon(sub { groups_of($coordinator) }, '0:node1 2:*node3:quorum', "$what: a member that has died is gone");
	return;
}

1;
