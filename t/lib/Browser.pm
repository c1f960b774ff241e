# Browser: headless Chromium beside a cluster, by the WebDriver protocol.

package Browser;

use strict;
use warnings;

use MIME::Base64;
use PatroniCluster;
use TestTools;

my @browsers;

sub new
{
	my ($class, $cluster) = @_;
	my $port = PatroniCluster::free_port();
	my $home = PatroniCluster::make_directory("$cluster->{base}/browser");
	my $preload = TestTools::build_tool("$home/isolate_browser.so", 'test/tools/isolate_browser.c');
	my $self = bless { cluster => $cluster, url => "http://127.0.0.1:$port" }, $class;

	$self->{pid} = $cluster->run_beside('browser', [ 'env', '-C', $home, "HOME=$home", "LD_PRELOAD=$preload", 'chromedriver', "--port=$port" ]);
	push @browsers, $self;
	$cluster->wait_for('the driver answers', sub { HTTP::Tiny->new->get("$self->{url}/status")->{success} });
	$self->{url} .= '/session/' . $self->call(session => { capabilities => { alwaysMatch => {
		acceptInsecureCerts => \1, 'goog:loggingPrefs' => { browser => 'SEVERE' }, 'goog:chromeOptions' => { args => [
		qw(--headless --hide-scrollbars --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update --disable-sync --no-proxy-server),
		join(', EXCLUDE ', '--host-resolver-rules=MAP * ~NOTFOUND', '127.0.0.1', map { $_->{host} } $cluster->nodes),
		'--window-size=1200,1000', "--user-data-dir=$home/profile" ] } } } })->{sessionId};
	return $self;
}

END { kill 'KILL', PatroniCluster::process_tree(map { $_->{pid} } @browsers); }

sub call
{
	my ($self, $path, $body) = @_;
	my $response = HTTP::Tiny->new(timeout => 120)->request($body ? 'POST' : 'GET', "$self->{url}/$path", $body ? { content => JSON::PP::encode_json($body) } : {});

	die "browser, $path: $response->{content}" unless $response->{success};
	return JSON::PP::decode_json($response->{content})->{value};
}

# The driver reports only some of the errors for which Chromium shows a page of its own.
sub visit
{
	my ($self, $url) = @_;

	$self->call(url => { url => $url });
	die "could not load $url: " . $self->text('body') if $self->evaluate('location.protocol') eq 'chrome-error:';
	return;
}

sub evaluate { my ($self, $script, @arguments) = @_; return $self->call('execute/sync', { script => "return $script", args => \@arguments }); }
sub text { my ($self, $selector) = @_; return $self->evaluate('document.querySelector(arguments[0])?.innerText ?? ""', $selector); }
sub type { my ($self, @arguments) = @_; $self->evaluate('document.querySelector(arguments[0]).value = arguments[1]', @arguments); }

sub click
{
	my ($self, $selector) = @_;

	$self->{cluster}->wait_for("$selector is there", sub { $self->evaluate('(found => found && !found.click())(document.querySelector(arguments[0]))', $selector) });
}

# A command of the Chrome DevTools Protocol.
sub devtools { my ($self, $command, %parameters) = @_; return $self->call('goog/cdp/execute', { cmd => $command, params => \%parameters }); }

# Press and release keys on the keyboard; "\t" is Tab, "\n" Enter and "\e" Escape.
sub press
{
	my ($self, $keys) = @_;
	my @keys = split //, $keys =~ tr/\t\n\e/\x{E004}\x{E007}\x{E00C}/r;

	$self->call(actions => { actions => [ { type => 'key', id => 'keyboard', actions => [ map { ({ type => 'keyDown', value => $_ }, { type => 'keyUp', value => $_ }) } @keys ] } ] });
}

# The width of the window in CSS pixels.
sub resize
{
	my ($self, $width) = @_;

	$self->devtools('Emulation.setDeviceMetricsOverride', width => $width, height => 800, deviceScaleFactor => 1, mobile => $width < 600 ? \1 : \0);
}

# Exceptions and violations of the Content-Security-Policy since the last call; failed requests are left out.
sub errors
{
	my ($self) = @_;

	return map { $_->{message} } grep { $_->{source} ne 'network' } @{ $self->call('se/log', { type => 'browser' }) };
}

# A screenshot of the whole page, among the logs: PATRONI_TEST_KEEP_LOGS=1.
sub picture
{
	my ($self, $name) = @_;

	return unless $ENV{PATRONI_TEST_KEEP_LOGS};
	my $size = $self->devtools('Page.getLayoutMetrics')->{cssContentSize};
	my $shot = $self->devtools('Page.captureScreenshot', captureBeyondViewport => \1, clip => { %$size, scale => 1 });

	PatroniCluster::spew("$self->{cluster}{log_directory}/$name.png", decode_base64($shot->{data}));
}

1;
