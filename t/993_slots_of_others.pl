# The users' slots beside members of 1.8.0, whose own slots have no marks, and in a standby cluster.

use strict;
use warnings;

use PatroniCluster;
use Test::More;
use TwoReleases qw(has_old_release install programs_of start_with use_own_server);

plan skip_all => 'the previous release is not built' unless has_old_release();

my $cluster = do {
	local $ENV{PATRONI_SUPERVISOR} = programs_of('old') . '/patroni_supervisor';

	my $made = PatroniCluster->new('others', parameters => { wal_level => 'logical' }, dcs => { LONG_LEASE },
		config => sub { my ($node, $config) = @_; use_own_server($node, $config); install($node, 'old'); });

	$made->start;
	$made;
};

sub slots_of { my ($node) = @_; return $node->sql(q{SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_name !~ '^patroni_'}); }
sub upgrade { my ($node) = @_; $node->stop; start_with($node, 'new'); return; }

my $old = $cluster->settle;
my ($new, $gone) = $cluster->standbys;

# --- 1.8.0 has created the slots of a member that leaves ---

$new->wait_for_sql("SELECT count(*) = 1 FROM pg_replication_slots WHERE slot_name = '$gone->{name}'");
$gone->stop;
$cluster->wait_for('its key is gone', sub { !defined $cluster->key("members/$gone->{name}") });
upgrade($new);
$cluster->settle;
$cluster->switch_to($new);
$cluster->settle;
$new->sql(q{SELECT pg_create_physical_replication_slot('barman', true)});
$cluster->edit_config({ member_slots_ttl => 1 });
$cluster->is_soon(sub { slots_of($new) }, "barman $old->{name}", 'the slot of a member that has left under 1.8.0 is dropped');

# --- a standby of 1.8.0 does not copy undeclared slots ---

like(($new->try_sql("SELECT patroni.switchover('$old->{name}', timeout => '6 s')", reconnect => 1))[2],
	qr/would lose replication slot "barman": .*version 1[.]8/, 'a switchover to 1.8.0 does not lose a physical slot');
$new->sql(q{SELECT pg_create_logical_replication_slot('feed', 'test_decoding')});
upgrade($old);
$cluster->settle;
$old->soon_true('after its upgrade it has both slots', q{SELECT count(*) = 2 FROM patroni.slot WHERE kind = 'kept' AND is_safe});
$cluster->switch_to($old);
$cluster->is_soon(sub { slots_of($old) }, "barman feed $new->{name}", 'and can be the primary');
$new->stop;

# --- a standby cluster ---

my $follower = PatroniCluster->new('follower', members => 0,
	dcs => { LONG_LEASE, standby_cluster => { host => $old->{host}, port => $old->{port} } });
my @members = map { $follower->add_node("node$_") } 4, 5;

$follower->start_etcd;
$_->start for @members;
$_->wait_for_sql(q{SELECT status = 'streaming' FROM pg_stat_wal_receiver}) for @members;
my $leader = $follower->wait_for('a standby leader', sub { $follower->leader });
my ($other) = $follower->standbys;

$leader->sql(q{SELECT pg_create_physical_replication_slot('backup', true)});
$other->soon_true('a standby cluster copies a physical slot of its leader', q{SELECT kind = 'kept' AND is_safe FROM patroni.slot WHERE name = 'backup'});
is(($leader->try_sql(q{SELECT pg_replication_slot_advance('backup', pg_last_wal_replay_lsn())}))[2], '', 'which can be advanced there');
$leader->sql(q{SELECT pg_drop_replication_slot('backup')});
$other->soon_true('and drops the copy with it', q{SELECT count(*) = 0 FROM pg_replication_slots WHERE slot_name = 'backup'});

done_testing();
