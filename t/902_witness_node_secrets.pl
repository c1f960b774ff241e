# run as root
# A witness node receives no password of the file but that of the DCS, and no private key.  It votes with that.

use strict;
use warnings;

use PatroniCluster;
use SetupCluster qw(setup_cluster etcd_leader join_node adapt_to_tests);
use Test::More;

plan skip_all => 'network namespaces cannot be made' unless PatroniCluster::can_cut_networks();
plan skip_all => 'setup gives its files to the user postgres' if ($ENV{TEST_USER} // 'postgres') ne 'postgres';

my $cluster = setup_cluster('witness', members => 4, spare => 1, edit => \&adapt_to_tests);
my ($one, $two, $former, $witness) = $cluster->nodes;

sub password_of { my ($node, $role) = @_; return ($node->ctl('show-password', $role) =~ /^0 (\S+)/)[0] // BAIL_OUT("no password of $role"); }

$_->start for $one, $two;
$former->start(program => 'patroni_store');
$cluster->wait_for('a member streams', sub { grep { $_->log_text(0) =~ /setting the .sync key to "/ } $one, $two }, timeout => 300);
etcd_leader($cluster);
$former->stop;
$cluster->wait_for('the DCS has a leader', sub { $one->ctl('store') =~ /\| leader/ }, every_ms => 500);
like($one->ctl(qw(node replace --witness --force), $former->{host}, $witness->{host}), qr/^0 /, 'the witness node is replaced');

my $export = $one->ctl(qw(node export), $witness->{host});

is(join(' ', grep { index($export, password_of($one, $_)) >= 0 } qw(dcs restapi superuser replication)), 'dcs', 'its export has only the password of the DCS');
unlike($export, qr/PRIVATE KEY/, '... and no private key');
like(join_node($one, $witness->{host}, $witness), qr/^0 /, 'it joins');

my $reduced = PatroniCluster::slurp($witness->{yaml});
my $whole = PatroniCluster::slurp($one->{yaml}) =~ s/\Q$one->{directory}\E/$witness->{directory}/gr;

system('cp', glob("$one->{directory}/main.ca.*"), $witness->{directory}) == 0 or BAIL_OUT('could not copy the CA');
PatroniCluster::spew($witness->{yaml}, $whole);
like(join_node($one, $witness->{host}, $witness), qr/^0 /, 'it can join again with the files that release 1.5.0 exported');
PatroniCluster::spew($witness->{yaml}, $whole =~ s/^scope: .*/scope: other/mr);
like(join_node($one, $witness->{host}, $witness), qr/^1 .*differs from the export/s, '... but not with those of another cluster');
unlink glob "$witness->{directory}/*.{crt,key}";
PatroniCluster::spew($witness->{yaml}, $reduced);

$witness->start(program => 'patroni_store');
$witness->wait_for_log(qr/this etcd member has a vote/);
etcd_leader($cluster);    # it votes
like($one->ctl(qw(rotate-password --force all)), qr/^0 /, 'all passwords can be rotated');
is(password_of($witness, 'dcs'), password_of($one, 'dcs'), '... and it uses the new one of the DCS');

done_testing();
