# StoredState: what a stopped cluster on Hosts has stored.  scripts/capture-release.sh saves it as
# t/fixtures/RELEASE/STATE.json, and StoredCluster.pm turns it into a cluster again.
#
# A state maps the names of entries to their values:
#
#   key NAME           the value of a DCS key that has no lease
#   file HOSTS PATH    [owner, mode, text], or [owner, mode] for a directory; HOSTS is a list such as "1,2,3"
#   data HOST PATH     the facts about a data directory, whose own files belong to PostgreSQL and are not saved
#   fact NAME          what the release has reported, such as its passwords
#   base               the name of an earlier state; only the differences are listed, and null deletes an entry
#
# In the file, a text is a list of lines, or {"base64": ...} if it is binary.

package StoredState;

use strict;
use warnings;

use Exporter qw(import);
our @EXPORT = qw(NODES PROXY REPOSITORY_HOST data_id etcdctl extension_objects install_next_server);    ## no critic (ProhibitAutomaticExportation)

use Carp qw(croak);
use Hosts;
use JSON::PP ();
use MIME::Base64 qw(decode_base64 encode_base64);
use PatroniCluster;
use version ();

use constant NODES => (1, 2, 3);
use constant PROXY => 21;             # it also runs the external etcd of a release without "setup"
use constant REPOSITORY_HOST => 1;    # all hosts share /var/lib/pgbackrest

my $json = JSON::PP->new->canonical->allow_nonref;

# A text in the form that the files have, and back.
sub pack_text
{
	my ($text) = @_;

	return $text =~ /[^\t\n -~]/ ? { base64 => encode_base64($text, '') } : [ split /^/, $text ];
}

sub unpack_text { my ($packed) = @_; return ref $packed eq 'HASH' ? decode_base64($packed->{base64}) : join '', @$packed; }

# The releases that have this state, oldest first.
sub releases
{
	my ($name) = @_;
	my @releases = sort { version->parse("v$a") <=> version->parse("v$b") } map { m{([^/]+)/[^/]+$} } glob "t/fixtures/*/$name.json";

	return @releases;
}

# The entries of a state, with those of its base.
sub load
{
	my ($release, $name) = @_;
	my $own = $json->decode(PatroniCluster::slurp("t/fixtures/$release/$name.json") || croak "release $release has no state \"$name\"");
	my $base = delete $own->{base};
	my %state = (defined $base ? %{ load($release, $base) } : (), %$own);

	return { map { $_ => $state{$_} } grep { defined $state{$_} } keys %state };
}

# Write a state to $directory/$name.json, without the entries that it shares with the state $base of that name.
sub save
{
	my ($directory, $name, $state, $base_name, $base) = @_;
	my %own = map { $_ => $state->{$_} } grep { $json->encode($state->{$_}) ne $json->encode($base->{$_}) } keys %$state, keys %{ $base //= {} };

	$own{base} = $base_name if defined $base_name;
	open(my $file, '>', "$directory/$name.json") or croak "could not write $directory/$name.json: $!";
	print {$file} JSON::PP->new->canonical->indent->indent_length(1)->space_after->encode(\%own);
	close $file or croak "could not write $directory/$name.json: $!";
	return;
}

# The entries of one kind, each as [the further words of its name, its value].
sub entries
{
	my ($state, $kind) = @_;

	return map { [ split(/ /, s/^\w+ //r), $state->{$_} ] } sort grep { /^$kind / } keys %$state;
}

# Shell text that runs etcdctl on a node.
sub etcdctl
{
	my ($is_built_in) = @_;
	my $command = 'etcdctl --command-timeout 60s --dial-timeout 60s --endpoints';

	return "$command http://10.0.0.${\ PROXY}:2379" unless $is_built_in;
	return "cd /var/lib/postgresql/patroni_store.2390 && $command https://10.0.0.1:2389 --cacert ca.crt --cert node.crt --key node.key";
}

# Install the server of NEXT_BINDIR on the nodes.  Its psql does not know Debian's socket directory, so the present one remains the default.
sub install_next_server
{
	my ($hosts) = @_;

	for my $host (NODES)
	{
		$hosts->install_next($host);
		$hosts->on($host, 'ln -s /usr/lib/postgresql/' . Hosts::major() . '/bin/psql /usr/sbin');
	}
	return;
}

# What data_id_read() in src/postgres/marks/data_id.c returns for a directory of a host.
sub data_id
{
	my ($hosts, $host, $directory) = @_;
	my (undef, $status) = PatroniCluster::run_command([ qw(stat -c), '%.9W %i', $hosts->path($host, "$directory/global/pg_control") ]);
	my ($seconds, $nanoseconds, $inode) = $status =~ /(\d+)\D(\d+) (\d+)/ or croak "$directory has no pg_control";

	return sprintf '%x', $seconds > 0 ? $seconds << 32 | $nanoseconds : $inode;
}

# The extension's functions with their privileges, and its views with their columns and privileges, in the primary's database "postgres".
sub extension_objects
{
	my ($hosts, $primary) = @_;

	return split /\n/, $hosts->sql($primary, <<'END_OF_TEXT');
SELECT format('function %s %s', oid::regprocedure, coalesce(proacl::text, 'PUBLIC')) FROM pg_proc WHERE pronamespace = 'patroni'::regnamespace
UNION ALL
SELECT format('view %s %s %s', oid::regclass, relacl,
	(SELECT string_agg(attname || ':' || atttypid::regtype, ',' ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0))
FROM pg_class c WHERE relnamespace = 'patroni'::regnamespace AND relkind = 'v'
ORDER BY 1
END_OF_TEXT
}

1;
