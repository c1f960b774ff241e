# The standby site executes an order of the primary site once, and nothing else that it finds in the witness DCS.
# That DCS shows no command, and no checksum that can be computed from the passwords alone.

use strict;
use warnings;

use Digest::SHA qw(hmac_sha256_hex);
use JSON::PP;
use LocalSites;
use PatroniCluster;
use Test::More;

my $sites = LocalSites->new('site_orders', members => [ 1, 1 ], config => sub { $_[1]{multisite}{mode} = 'manual' });
my ($primary, $standby) = map { $_->nodes } $sites->sites;
my $bin = PatroniCluster::make_directory("$standby->{directory}/next");
my $next = 1 + PatroniCluster::slurp("$standby->{data_directory}/PG_VERSION");

# The programs of the next version only record that they were run.
PatroniCluster::spew("$bin/" . s{.*/}{}r, "#!/bin/sh\ntouch $bin/has_run\nexit 1\n") for glob "$ENV{PG_BINDIR}/*";
chmod 0755, glob "$bin/*";

sub has_run { return unlink "$bin/has_run"; }

sub check_upgrade
{
	like($primary->ctl(qw(upgrade check --timeout 120 --to), $next, '--bin-dir', $bin, '--archive-command', 'store --password hunter2 %p'),
		qr/^1 .*site "south", node1: /s, 'the primary site has an upgrade checked');
	ok(has_run(), '... and the standby site runs its programs');
	return $sites->key_json('sites_operation');
}

# Write an order without reports.  Returns the state and the problems that the standby site then reports.
sub response_to
{
	my (%order) = @_;

	$sites->put_json('sites_operation', { %order, reports => {} });
	return $sites->wait_for('the standby site has responded', sub {
		my $report = $sites->key_json('sites_operation')->{reports}{'south/node1'};

		return $report && $report->{state} ne 'busy' && join ' ', $report->{state}, keys %{ $report->{problems} };
	});
}

my $first = check_upgrade();
my %unsealed = map { $_ => $first->{$_} } grep { $_ ne 'sealed' } keys %$first;

unlike(encode_json($first), qr/hunter2/, 'the order does not show its commands');
like(response_to(%$first), qr/^done (?!.*refused)./, 'the same order gets the same response');
ok(!has_run(), '... but is not executed again');
like(response_to(%unsealed, id => 'other'), qr/^done .*not authenticated/, 'an order without a seal is refused');
like(response_to(%unsealed, stage => 'follow'), qr/^refused /, '... and never counts as followed');
like(response_to(%$first, id => 'other'), qr/^done .*was altered/, 'the seal of another order is refused');
ok(!has_run(), 'none of them is executed');

# The command waits for a stream that is only interrupted.
$sites->set_link($_) for 0, 1;
check_upgrade();
like(response_to(%$first), qr/^done .*has seen a later order/, 'an earlier order is refused');
ok(!has_run(), '... and not executed');

sub checksums_of
{
	my ($site) = @_;
	my $compared = decode_json($sites->report($site)->{compared});

	return join ' ', @{$compared}{ grep { /password/ } keys %$compared };
}

# From version 18 on, the key is the end of the nonce and the padding after it.
my ($nonce) = (PatroniCluster::run_command([ "$ENV{PG_BINDIR}/pg_controldata", $primary->{data_directory} ]))[1] =~ /\b([0-9a-f]{64})\b/;
my $key = pack 'H*', $next > 18 ? substr($nonce, 6) : $nonce;
my $checksum = substr hmac_sha256_hex(join("\n", 'passwords', @{ $primary->{passwords} }{qw(superuser replication rewind)}), $key), 0, 4;

is(checksums_of($_), $checksum, "the passwords' checksum of $_ is keyed with the nonce of the data") for qw(north south);

done_testing();
