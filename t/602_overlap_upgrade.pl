# run as root
# Commands do not disturb a major upgrade, and the kept standby is neither reported as failed nor replaced.

use strict;
use warnings;

use MajorUpgrade;
use PatroniCluster;
use Test::More;

my $up = MajorUpgrade->new('overlap');
my $cluster = $up->{cluster};
my $leader = $cluster->leader;
my ($kept, $other) = $cluster->standbys;

sub record { return $cluster->key_json('rolling') // {}; }

like($up->ctl(qw(upgrade --force --no-wait --timeout 300 --to), $up->{to}, '--keep', $kept->{name}), qr/^0 /, 'the upgrade begins');
like($up->ctl('pause'), qr/^0 Success/, 'an operator pauses the cluster during its checks');
$cluster->wait_for('the upgrade waits', sub { (record()->{message} // '') =~ /an operator's pause/ }, every_ms => 500, timeout => 300);
like($up->ctl(@$_), qr/^1 .*A major upgrade is in progress/s, "$_->[0] is refused")
  for [ qw(reinit --force demo), $other->{name} ], [ qw(node remove --force), $other->{name} ], [qw(restart demo --rolling --cancel)];
like(($leader->try_sql('SELECT patroni.cancel_rolling_restart()'))[2], qr/A major upgrade is in progress/, 'SQL does not cancel it');
like($up->ctl('resume'), qr/^0 Success/, 'the operator resumes the cluster');
$cluster->wait_for('the upgrade has paused the cluster', sub { (record()->{own_pause} // '') eq 'owned' });
like($up->ctl('resume'), qr/^1 .*A major upgrade is in progress/s, 'the pause of the upgrade cannot be ended');
is($up->wait_for_end->{state}, 'done', 'the upgrade succeeds');

for my $said ($up->ctl('list'), $up->ctl('check'))
{
	like($said, qr/"$kept->{name}" is kept on the old version.*upgrade finish/s, 'the kept standby is reported');
	unlike($said, qr/node replace|patroni_ctl (?:forget|reinit)|is down|journalctl/, '... but not as failed');
}
for my $words ([ qw(node remove --force), $kept->{host} ], [ qw(node replace --force), $kept->{name}, "$cluster->{subnet}.0.99" ],
	[ qw(forget demo), $kept->{name} ], [qw(restore --latest --force)], [qw(rotate-password --force replication)])
{
	like($up->ctl(@$words), qr/^1 .*a standby is kept for its rollback/s, "$words->[0] $words->[1] is refused");
}
like($up->ctl(qw(reinit --force --wait demo), $other->{name}), qr/^0 .*Success/s, 'the other standby can be reinitialized');
like($up->ctl(qw(upgrade back --force --timeout 300)), qr/^0 /, 'the rollback works');
is($up->wait_until_healthy, $kept, 'the kept standby is the primary');
unlike($up->ctl('list'), qr/is kept/, '... and no longer reported');

done_testing();
