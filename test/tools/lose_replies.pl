#!/usr/bin/perl
# lose_replies.pl PORT ETCD_PORT FILE: relay connections on 127.0.0.1 to etcd.  While FILE contains a key,
# transactions on that key are carried out, but their connections are closed instead of a reply.
# If the word "reads" follows the key, reads of it lose their replies too.

use strict;
use warnings;

use IO::Select;
use IO::Socket::INET;
use MIME::Base64 qw(encode_base64);

my ($port, $etcd_port, $path) = @ARGV;
my $listener = IO::Socket::INET->new(LocalAddr => "127.0.0.1:$port", Listen => 50, ReuseAddr => 1) or die "could not listen: $!\n";
my $sockets = IO::Select->new($listener);
my (%other, %is_lost);

sub is_affected
{
	my ($request) = @_;

	open(my $file, '<', $path) or return 0;
	my ($key, $with_reads) = split ' ', <$file> // '';

	close $file;
	return $key && ($with_reads || $request =~ /"compare"/) && index($request, encode_base64($key, '')) >= 0;
}

sub accept_client
{
	my $client = $listener->accept or return;
	my $server = IO::Socket::INET->new("127.0.0.1:$etcd_port") or return;

	@other{ $client, $server } = ($server, $client);
	$sockets->add($client, $server);
	return;
}

local $SIG{PIPE} = 'IGNORE';
while (my ($from) = $sockets->can_read)
{
	my $to = $other{$from};

	if (!$to) { accept_client(); }
	elsif (sysread($from, my $data, 65_536) && !$is_lost{$from})
	{
		$is_lost{$to} = is_affected($data);
		print {$to} $data;
	}
	else
	{
		$sockets->remove($from, $to);
		delete @other{ $from, $to };
		delete @is_lost{ $from, $to };
		close $_ for $from, $to;
	}
}
