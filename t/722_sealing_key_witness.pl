# run as root
# A witness node that is down when the cluster gets its key for secrets receives it later, and can then take part in a
# change of the DCS password.  The key can be replaced during a pause.

use strict;
use warnings;

use PatroniCluster;
use SetupCluster qw(setup_cluster etcd_leader adapt_to_tests);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';

my $cluster = setup_cluster('sealing', edit => \&adapt_to_tests);
my ($member, @witnesses) = $cluster->nodes;
my $late = $witnesses[0];

$member->start;
$_->start(program => 'patroni_store') for @witnesses;
$member->wait_for_log(qr/initialized a new cluster/);
$late->stop;
like($member->ctl(qw(pause --wait)), qr/^0 /, 'the cluster is paused');
like($member->ctl(qw(rotate-password key)), qr/^0 .*a new key/s, 'it gets a key');
like($member->ctl(qw(resume --wait)), qr/^0 /, 'and is resumed');
$late->start(program => 'patroni_store');
$member->wait_for_log(qr/sending the cluster's key to "$late->{host}:/);
etcd_leader($cluster);
like($member->ctl(qw(rotate-password --force dcs)), qr/^0 .*the password is changed/s, 'the password of the DCS is changed');
is($late->ctl(qw(show-password dcs)), $member->ctl(qw(show-password dcs)), 'the witness has it');

done_testing();
