# Two sites go from the previous release to this one, one at a time, and back.  A site failover works at each stage,
# and each release follows a restore of the other.

use strict;
use warnings;

use Backups qw(labels_in);
use LocalSites;
use PatroniCluster;
use Restores qw(time_on);
use Test::More;
use TwoReleases;

plan skip_all => 'the previous release is not built' unless has_old_release();
plan skip_all => 'pgBackRest is not installed' unless PatroniCluster::program('pgbackrest');

my $repository;
my $sites = LocalSites->new('site_releases', members => [ 1, 1 ], start => sub { start_with($_[0], 'old') }, config => sub {
	my ($node, $config) = @_;

	use_own_server($node, $config);
	$repository //= PatroniCluster::make_directory("$node->{cluster}{base}/repository");
	$config->{bootstrap}{dcs}{backup} = { repository => $repository, interval => 0 };
});
my %node = map { $_ => $sites->{$_}->nodes } qw(north south);
my ($primary, $standby) = qw(north south);
my @rows;

sub n_backups { return scalar labels_in($repository, $sites->{north}{scope}); }

sub insert
{
	push @rows, 1 + @rows;
	return $sites->insert($primary, $rows[-1]);
}

sub have_all_rows
{
	my ($what) = @_;

	$sites->wait_until_ready($primary);
	return is_deeply([ $sites->rows_of(values %node) ], [ ('[' . join(',', @rows) . ']') x 2 ], $what);
}

# The primary site is lost, and returns with that release.
sub fail_over
{
	my ($release) = @_;
	my $lost = $node{$primary};
	my $what = "the $node{$standby}{release} release takes over from the $lost->{release} one, and the $release one follows";

	$lost->kill9;
	$lost->remove_traces;
	($primary, $standby) = ($standby, $primary);
	insert();
	start_with($lost, $release);
	return have_all_rows($what);
}

# Insert a row, and restore to the time before it.
sub restore
{
	local $ENV{PATRONI_CTL} = programs_of($node{$primary}{release}) . '/patroni_ctl';
	my $time = time_on($node{$primary});

	insert();
	$sites->wait_until_ready($primary);
	return $node{$primary}->ctl(qw(restore --force --time), $time);
}

$sites->wait_for('there is a backup', sub { n_backups() });
fail_over('new');
like(restore(), qr/^0 .*Success: the cluster is restored\n.*Site "north" follows/s, 'the new release follows a restore of the old one');
pop @rows;
have_all_rows('... and both sites have the restored rows');
unlike($node{north}->ctl('check'), qr/checksum of the roles/, 'the releases do not disagree about the passwords');
fail_over('old');
like(restore(), qr/^0 .*Success: the cluster is restored\n.*Site "south" follows/s, 'the old release follows a restore of the new one');
pop @rows;
have_all_rows('... and both sites have the restored rows');
fail_over('new');
fail_over('new');
fail_over('old');
fail_over('old');

done_testing();
