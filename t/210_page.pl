# The live page in a browser: it shows who leads and why, does what is asked of it, and serves no other site.

use strict;
use warnings;

use Browser;
use PatroniCluster;
use Test::More;

plan skip_all => 'chromedriver is not installed' unless PatroniCluster::program('chromedriver');

my $cluster = PatroniCluster->new('page', members => 2, dcs => { LONG_LEASE },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' }; $_[1]{site} = (qw(east west))[ $_[0]{number} % 2 ] });
my ($one, $two) = $cluster->nodes;
my $browser = eval { Browser->new($cluster) } or plan skip_all => 'Chromium does not start here: ' . substr($@ =~ s/\s+/ /gr, 0, 300);

sub url { return "http://127.0.0.1:$_[0]{rest_port}"; }

sub shows
{
	my ($selector, $pattern, $what) = @_;
	my $text;

	$cluster->wait_for($what, sub { ($text = $browser->text($selector)) =~ $pattern }, every_ms => 50, or_undef => 1);
	like($text, $pattern, $what);
}

sub confirm
{
	$browser->click('#do');
	shows('#result', qr/^Done/, $_[0]);
	$browser->click('#close');
}

$cluster->start($one);
$browser->visit(url($one));
shows('#summary', qr/^node1 leads.*Nobody could take over/s, 'a single member');
is($one->rest('/')->{json}{role}, 'primary', 'who is no browser gets the health check');
$two->start;
$cluster->wait_until_published;
shows('#members', qr/node2\s+east\s+replica\s+streaming\s+node1\s.*yes/, 'who follows whom');

$browser->click('[name="Switch over"][value=node2]');
shows('#consequences', qr/node2 could lead.*sessions of node1 end/s, 'consequences come first');
$browser->type('#user', 'operator');
$browser->click('#do');
shows('#result', qr/not authenticated/, 'nothing without the password');
$browser->picture('dialog');
$browser->type('#password', 'rest');
$cluster->wait_for('a switchover', sub { $browser->click('#do'); ($cluster->leader // 0) == $two });
my $begin_us = PatroniCluster::now_us();
shows('#verdict', qr/^node2 leads/, 'a switchover');
measured(sprintf 'the page showed the new leader %d ms after the store', (PatroniCluster::now_us() - $begin_us) / 1000);
shows('#result', qr/done/i, 'its answer');
$browser->click('#close');
shows('#events', qr/following leader "node2".*switchover/s, 'events outlive the server that had them');
shows('#takeovers', qr/switchover.*\d m?s/, 'its phases');
shows('#notes', qr/Could take over: node1/, 'who is next');
$browser->picture('two');

for my $verb (qw(Restart Reinitialize))
{
	my $pid = $one->postmaster_pid;

	$browser->click("[name=$verb]");
	confirm($verb);
	$cluster->wait_for('another server runs', sub { ($one->postmaster_pid // $pid) != $pid });
	$cluster->wait_until_published;
}
$browser->click('#pause');
confirm('Pause');
shows('#notes', qr/is paused/, 'shows');
$browser->click('#pause');
confirm('Resume');

my $odd = q{<img src=x>&amp;"'};
$cluster->put_key("members/$odd$_", JSON::PP::encode_json({ role => 'replica', state => 'stopped', api_url => 'javascript:alert(1)', site => $odd,
			progress => $odd })) for 3 .. 9;
shows('#members', qr/\Q$odd\E9\s+\Q$odd\E\s.*no: /, 'nine members, whose names stay text');
is($browser->evaluate('document.querySelectorAll("img, a[href^=javascript]").length'), 0, 'and become no markup');
$browser->picture('nine');
$browser->call('goog/cdp/execute', { cmd => 'Emulation.setDeviceMetricsOverride', params => { width => 360, height => 800, deviceScaleFactor => 1, mobile => \1 } });
is($browser->evaluate('document.documentElement.scrollWidth'), 360, 'it fits a phone');
$browser->picture('phone');
$cluster->delete_key("members/$odd$_") for 3 .. 9;

# Here the browser's address is all that is asked for.
$one->{config}{restapi} = { %{ $one->{config}{restapi} }, allowlist => ['127.0.0.1'] };
delete $one->{config}{restapi}{authentication};
$one->{config}{tags} = { nofailover => JSON::PP::true };
$two->{config}{restapi}{ui} = JSON::PP::false;
$_->write_config, $_->reload for $one, $two;
$cluster->is_soon(sub { $two->rest('/overview')->{status} }, 503, 'restapi.ui turns it off');
$cluster->wait_for('no password is asked for', sub { $one->rest('/sigterm', method => 'POST')->{status} < 300 });
my $pid = $one->postmaster_pid;
$browser->visit(url($two));
shows('body', qr/"role": "primary"/, 'the page as well');
$browser->evaluate('fetch(arguments[0], { method: "POST", mode: "no-cors" }).then(() => 1)', url($one) . '/restart');
is($one->postmaster_pid, $pid, 'a page of another site restarts nothing');

$browser->visit(url($one));
$two->stop;
shows('#summary', qr/^Nobody leads.*node1: .*nofailover/s, 'why nobody leads');
$cluster->stop_etcd;
shows('#verdict', qr/^The store does not answer/, 'an outage of the store');
$one->kill9;
shows('#summary', qr/does not answer.*out of date/s, 'and of the member itself');

done_testing();
