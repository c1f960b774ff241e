# A site failover by hand, to a site that is too far behind; and the removal of both sites.
# WEB_UI=1 adds the sites in the web UI, which needs a browser that "make check" does not install.

use strict;
use warnings;

use Browser;
use PatroniCluster;
use Test::More;

# The witness is another path of north's etcd, which keeps running.
my $witness;

sub site
{
	my ($name, @dcs) = @_;

	return PatroniCluster->new($name, commands => { timeout => 180 }, members => 1, dcs => {@dcs}, config => sub {
		my ($node, $config) = @_;

		$witness //= { %{ $config->{etcd3} } };
		$config->{restapi}{allowlist} = ['127.0.0.1'];
		$config->{multisite} = { name => $name, scope => 'witness', mode => 'manual', maximum_lag_on_failover => '1MB', etcd3 => $witness,
			ttl => 2 * $config->{bootstrap}{dcs}{ttl} };
	});
}

# The failover waits for north's site ttl.
my $north = site('north', ttl => 9, retry_timeout => 8);
my $south = site('south', LONG_LEASE);
my ($old, $new) = map { $_->nodes } $north, $south;

sub witness_key
{
	my ($key) = @_;
	local $north->{scope} = 'witness';

	return scalar $north->key_json($key);
}

sub fail_over
{
	my ($body) = @_;
	my $response = $new->rest('/site_failover', method => 'POST', body => $body, timeout => 300);

	return "$response->{status} $response->{content}";
}

sub wait_for_south
{
	my ($what, $check) = @_;

	return $south->wait_for($what, sub { scalar grep { $_->{is_local} && $check->($_) } @{ $new->rest('/multisite')->{json}{sites} // [] } });
}

$north->start;
$south->start_etcd;
$new->start;
wait_for_south('south could take over', sub { $_[0]{can_take_over} });

SKIP:
{
	last SKIP unless $ENV{WEB_UI};
	skip 'chromedriver is not installed', 3 unless PatroniCluster::program('chromedriver');
	my $browser = Browser->new($south);

	$browser->visit("http://127.0.0.1:$new->{rest_port}/");
	$south->is_soon(sub { $browser->evaluate(q{[...document.querySelectorAll('#sites:not([hidden]) .state')].map(cell => cell.textContent).join()}) },
		'accepts writes,streaming,manual', 'the web UI shows both sites');
	like($browser->text('#connection'), qr/$old->{port}/, 'and has the other site in the connection string');
	$browser->picture('sites');
	is_deeply([ $browser->errors ], [], 'without an error');
}

$new->stop;
my $before = $old->sql(q{SELECT pg_current_wal_insert_lsn() - '0/0'});

$north->wait_for('north has published more than the limit', sub {
	$old->try_sql(q{SELECT pg_logical_emit_message(true, 'filler', repeat('x', 500000))});
	witness_key('sites')->{lsn} > $before + 3_000_000;
}, every_ms => 300);
$old->stop;
$new->start;
wait_for_south('south knows its lag', sub { $_[0]{reason} =~ /bytes behind/ });

like($south->ctl('list'), qr/\| south \| standby .*\| no +\|.*could not take over: .* \d+ bytes behind/s, 'list says that a takeover would be refused');
like($south->ctl(qw(site-failover --force)), qr/^1 .*bytes behind.*add --accept-data-loss/s, '--force does not accept the loss');
like(fail_over({}), qr/^503 .*bytes behind/, 'nor does REST');
like(fail_over({ accept_data_loss => 'yes' }), qr/^400 /, 'which needs a boolean');
like(fail_over({ accept_data_loss => \1 }), qr/^200 Site "south" is now the primary site/, 'the loss can be accepted');
$south->is_soon(sub { ($new->try_sql('SELECT pg_is_in_recovery()'))[1] }, 'f', 'south has a primary');
$south->is_soon(sub { join ' ', map { @{$_}{qw(from to)}, $_->{behind} > 1024 * 1024 } @{ $new->rest('/multisite')->{json}{changes} // [] } },
	'north south 1', 'the change is recorded with its loss');

# In a pause the primary has no deadline, so the expiry of the lease proves nothing.
$south->edit_config({ pause => \1 });
$south->wait_for('the witness knows of the pause', sub { witness_key('sites')->{is_paused} });
like($north->ctl(qw(site-failover --force --accept-data-loss)), qr/^1 .*is paused.*add --other-site-is-off/s, 'a paused site needs the stronger words');
$new->kill9;

# The former primary site returns, and is told in SQL that the other one is off.
$old->start;
$old->wait_for_sql('SELECT pg_is_in_recovery()');
$north->wait_for('north has reported that it is a standby site', sub { ($old->try_sql(q{SELECT count(*) FROM patroni.site WHERE is_local AND role = 'standby'}))[1] });
like(($old->try_sql('SELECT patroni.site_failover(accept_data_loss => true)'))[2], qr/is paused/, 'SQL refuses as well');
like(($old->try_sql('SELECT patroni.site_leave()'))[2], qr/"multisite" must first be removed/, 'a site with the section cannot leave');
like(join(' ', $old->try_sql('SELECT patroni.site_failover(other_site_is_off => true)')), qr/^0 .*"north" is now the primary site/, 'unless the other site is off');
$north->is_soon(sub { ($old->try_sql('CREATE TABLE IF NOT EXISTS back ()'))[0] }, 0, 'north accepts writes');
$old->kill9;

sub remove
{
	my ($site) = @_;

	return $site->ctl({ input => "$site->{scope}\nYes I am aware\nnode1\n" }, 'remove', $site->{scope});
}

like(remove($south), qr/^0 .*keeps the site lease until site "north" is removed/s, 'the removal of one site keeps the lease');
like(remove($north), qr/^0 /, 'the removal of the other');
is(join(' ', grep { witness_key($_) } qw(sites sites_1 sites_2 sites_request)), '', 'leaves nothing in the witness');

done_testing();
