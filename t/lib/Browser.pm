# Browser: headless Chromium beside a cluster, by the WebDriver protocol.

package Browser;

use strict;
use warnings;

use MIME::Base64;
use PatroniCluster;

my @browsers;

sub new
{
	my ($class, $cluster) = @_;
	my $port = PatroniCluster::free_port();
	my $home = PatroniCluster::make_directory("$cluster->{base}/browser");
	my $self = bless { cluster => $cluster, url => "http://127.0.0.1:$port" }, $class;

	$self->{pid} = $cluster->run_beside('browser', [ 'env', '-C', $home, "HOME=$home", 'chromedriver', "--port=$port" ]);
	push @browsers, $self;
	$cluster->wait_for('the driver answers', sub { HTTP::Tiny->new->get("$self->{url}/status")->{success} });
	$self->{url} .= '/session/' . $self->call(session => { capabilities => { alwaysMatch => { 'goog:chromeOptions' => { args => [
		qw(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update --disable-sync --no-proxy-server),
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

sub visit { my ($self, $url) = @_; $self->call(url => { url => $url }); }
sub evaluate { my ($self, $script, @arguments) = @_; return $self->call('execute/sync', { script => "return $script", args => \@arguments }); }
sub text { my ($self, $selector) = @_; return $self->evaluate('document.querySelector(arguments[0])?.innerText ?? ""', $selector); }
sub type { my ($self, @arguments) = @_; $self->evaluate('document.querySelector(arguments[0]).value = arguments[1]', @arguments); }

sub click
{
	my ($self, $selector) = @_;

	$self->{cluster}->wait_for("$selector is there", sub { $self->evaluate('(found => found && !found.click())(document.querySelector(arguments[0]))', $selector) });
}

# For people to look at, among the logs: PATRONI_TEST_KEEP_LOGS=1.
sub picture
{
	my ($self, $name) = @_;

	PatroniCluster::spew("$self->{cluster}{log_directory}/$name.png", decode_base64($self->call('screenshot'))) if $ENV{PATRONI_TEST_KEEP_LOGS};
}

1;
