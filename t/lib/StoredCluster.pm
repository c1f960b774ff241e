# StoredCluster: a stopped cluster on Hosts, with the keys and files that a release has stored (StoredState.pm).
#
# The staged patroni_bgw is installed.  What belongs to PostgreSQL and etcd is made anew: the data directories get the
# stored system identifier, timeline, roles and slots, and etcd gets the stored keys.  Only these are changed in the state:
#
#   - the IDs of the data directories and of etcd's members, which cannot be chosen;
#   - the dates of the certificates, so that they do not expire, and therefore their digests.
#
# The repository has the stored lists of backups, but neither those backups nor their WAL.

package StoredCluster;

use strict;
use warnings;

use Archive::Tar;
use Carp qw(croak);
use File::Path ();
use Hosts;
use JSON::PP qw(decode_json);
use List::Util qw(any first);
use Net::SSLeay ();
use PatroniCluster;
use POSIX ();
use StoredState;

use constant CERTIFICATE_S => 820 * 86_400;

my $peers_file = '/var/lib/postgresql/patroni_store.2390/member/patroni_peers.json';

# Why the fixtures cannot be used on this machine; '' if they can.
sub obstacle
{
	my @missing = grep { !PatroniCluster::program($_) } qw(etcdctl pgbackrest haproxy pgbouncer);

	return Hosts::obstacle() || (@missing ? "not installed: @missing" : Hosts::major() != 15 ? 'the fixtures are from PostgreSQL 15' : '');
}

# Boot the hosts NODES and PROXY, and put a state on them.  No service runs afterwards.
sub new
{
	my ($class, $hosts, $release, $name) = @_;
	my $self = bless { hosts => $hosts, state => StoredState::load($release, $name), new_ids => {} }, $class;

	$self->{is_built_in} = $self->fact('dcs') eq 'built-in';
	$self->{hosts_used} = [ NODES, $self->has_proxies || !$self->{is_built_in} ? PROXY : () ];
	$hosts->boot($_) for @{ $self->{hosts_used} };
	$self->renew_certificates;
	$self->make_data_directories;
	$self->make_dcs;
	$self->put_files($_) for @{ $self->{hosts_used} };
	return $self;
}

# The stored files, each as [hosts, path, [owner, mode, text]].
sub files { my ($self) = @_; return StoredState::entries($self->{state}, 'file'); }

sub fact { my ($self, $name) = @_; return $self->{state}{"fact $name"}; }

# The stored value of a key of the cluster, such as "config"; undef if there is none.
sub stored_key { my ($self, $name) = @_; return $self->with_new_ids($self->{state}{"key /service/demo/$name"} // return); }

# Its present value; '' if there is none.
sub key { my ($self, $name) = @_; return $self->{hosts}->on(1, etcdctl($self->{is_built_in}) . " get --print-value-only /service/demo/$name"); }

# The nodes on which the data directory is no longer the one that was put there.
sub cloned_nodes { my ($self) = @_; return grep { data_id($self->{hosts}, $_, $self->{data_directory}) ne $self->{data_ids}{$_} } NODES; }

sub with_new_ids
{
	my ($self, $text) = @_;
	my $pattern = join '|', keys %{ $self->{new_ids} } or return $text;

	return $text =~ s/\b($pattern)\b/$self->{new_ids}{$1}/gr;
}

sub read_pem
{
	my ($reader, $text) = @_;
	my $bio = Net::SSLeay::BIO_new(Net::SSLeay::BIO_s_mem());

	Net::SSLeay::BIO_write($bio, $text);

	my $object = $reader->($bio) or croak "could not read $text";

	Net::SSLeay::BIO_free($bio);
	return $object;
}

# As in the record of a proxy.
sub digest { my ($certificate) = @_; return Net::SSLeay::X509_get_fingerprint($certificate, 'sha256') =~ tr/://dr; }

# The same certificate, valid from yesterday for as long as a new one.
sub renewed
{
	my ($self, $text, $ca_key) = @_;
	my $certificate = read_pem(\&Net::SSLeay::PEM_read_bio_X509, $text);
	my $old_digest = digest($certificate);

	Net::SSLeay::X509_gmtime_adj(Net::SSLeay::X509_get_notBefore($certificate), -86_400);
	Net::SSLeay::X509_gmtime_adj(Net::SSLeay::X509_get_notAfter($certificate), CERTIFICATE_S);
	Net::SSLeay::X509_sign($certificate, $ca_key, Net::SSLeay::EVP_get_digestbyname('sha256')) or croak 'could not sign a certificate';
	$text = Net::SSLeay::PEM_get_string_X509($certificate);
	$self->{new_ids}{$old_digest} = digest(read_pem(\&Net::SSLeay::PEM_read_bio_X509, $text));
	return $text;
}

# Renew the certificates that the cluster's CA has issued, and their dates in the proxies' records.  The CA itself is valid for 20 years.
sub renew_certificates
{
	my ($self) = @_;
	my @files = grep { @{ $_->[2] } > 2 } $self->files;
	my %ca = map { $_->[1] =~ m{/main\.ca\.(crt|key)$} ? ($1 => StoredState::unpack_text($_->[2][2])) : () } @files or return;
	my $key = read_pem(\&Net::SSLeay::PEM_read_bio_PrivateKey, $ca{key});
	my %renewed = ($ca{crt} => $ca{crt});
	my $date = POSIX::strftime('%F', gmtime time + CERTIFICATE_S);

	$self->{state}{'key /service/demo/config'} =~ s/"expires": ?"\K[\d-]+/$date/g;
	for my $value (map { $_->[2] } @files)
	{
		my @parts = split /(-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n)/s, StoredState::unpack_text($value->[2]);

		$value->[2] = StoredState::pack_text(join '', map { /^-----BEGIN CERT/ ? $renewed{$_} //= $self->renewed($_, $key) : $_ } @parts);
	}
	return;
}

# Write the files of a host, except those whose paths match $omitted.
sub put_files
{
	my ($self, $host, $omitted) = @_;
	my $archive = Archive::Tar->new;

	for my $entry (sort { $a->[1] cmp $b->[1] } $self->files)
	{
		my ($list, $path, $value) = @$entry;
		my ($owner, $mode, $text) = @$value;
		my %header = (mode => oct $mode, defined $text ? () : (type => Archive::Tar::Constant::DIR));

		next if !(any { $_ == $host } split /,/, $list) || $omitted && $path =~ $omitted;
		@header{qw(uname gname)} = split /:/, $owner;
		$archive->add_data(".$path", defined $text ? $self->with_new_ids(StoredState::unpack_text($text)) : '', \%header);
	}
	return $self->{hosts}->on($host, 'tar -x -C /', input => $archive->write);
}

sub copy { my ($from, $to) = @_; return system('cp', '-aT', $from, $to) == 0 || croak "could not copy $from to $to"; }

# Make /var/lib/postgresql/made on host 1 from the facts about its data directory, with these slots.
sub make_database
{
	my ($self, $data, @slots) = @_;
	my $hosts = $self->{hosts};
	my $directory = '/var/lib/postgresql/made';
	my $run = "cd / && runuser -u postgres -- /usr/lib/postgresql/$data->{major}/bin";
	my $template = "$hosts->{directory}/initdb-$data->{major}";
	my $options = '-c shared_preload_libraries=patroni_bgw -c wal_level=logical -c wal_log_hints=on -c fsync=off -k /var/run/postgresql';

	if (-e $template) { copy($template, $hosts->path(1, $directory)); }
	else
	{
		$hosts->on(1, "$run/initdb --no-sync --data-checksums --encoding UTF8 --locale C.UTF-8 $directory");
		copy($hosts->path(1, $directory), $template);
	}

	# The identifier is the first field of ControlFileData.  pg_resetwal accepts the wrong CRC, and writes WAL with that identifier.
	open(my $control, '+<:raw', $hosts->path(1, "$directory/global/pg_control")) or croak "could not open pg_control: $!";
	print {$control} pack 'Q', $data->{system_identifier};
	close $control or croak "could not write pg_control: $!";
	$hosts->on(1, "$run/pg_resetwal --force --next-wal-file $data->{wal_file} $directory && $run/pg_ctl start -D $directory -l /tmp/made.log -o '$options'");
	$hosts->sql(1, join "\n", StoredState::unpack_text($self->fact('schema')), '\connect postgres',
		map { /(.*)\|(.+)/ ? "SELECT pg_create_logical_replication_slot('$1', '$2');" : "SELECT pg_create_physical_replication_slot('" . s/\|//r . "', true);" } @slots);
	$hosts->on(1, "$run/pg_ctl stop -D $directory && cd $directory && find . -type f -name 'patroni*' -delete && mv postgresql.conf postgresql.base.conf");
	return $directory;
}

# All stored data directories become copies of one database.  Those that are in use have their own slots.
sub make_data_directories
{
	my ($self) = @_;
	my $hosts = $self->{hosts};
	my @entries = StoredState::entries($self->{state}, 'data');
	my (undef, $data_directory, $first) = map { @$_ } first { $_->[2]{slots} } @entries;
	my %slots = map { $_ => 1 } map { @{ $_->[2]{slots} // [] } } @entries;

	install_next_server($hosts) if $first->{major} != Hosts::major();

	my $made = $self->make_database($first, sort keys %slots);

	for my $entry (@entries)
	{
		my ($host, $directory, $data) = @$entry;
		my %is_own = map { $_ => 1 } @{ $data->{slots} // [] };

		$hosts->on($host, 'install -d -o postgres -g postgres ' . $directory =~ s{/[^/]+$}{}r);
		copy($hosts->path(1, $made), $hosts->path($host, $directory));
		system 'rm', '-rf', map { $hosts->path($host, "$directory/pg_replslot/" . s/\|.*//r) } grep { !$is_own{$_} } keys %slots;
		$self->{new_ids}{ $data->{data_id} } = data_id($hosts, $host, $directory);
		$self->{data_ids}{$host} = $self->{new_ids}{ $data->{data_id} } if $data->{slots};
	}
	$self->{data_directory} = $data_directory;
	return $hosts->on(1, "rm -r $made");
}

# Run systemctl on the hosts of the DCS.
sub control_dcs
{
	my ($self, $verb) = @_;

	return $self->{hosts}->on(PROXY, "systemctl $verb etcd") unless $self->{is_built_in};
	$self->{hosts}->on($_, "systemctl $verb patroni_store\@main") for NODES;
	return;
}

# Create etcd, which the stored markers would prevent, and write the keys.
sub make_dcs
{
	my ($self) = @_;
	my $hosts = $self->{hosts};
	my $etcdctl = etcdctl($self->{is_built_in});
	my ($peers) = map { decode_json(StoredState::unpack_text($_->[2][2]))->{peers} } grep { $_->[1] eq $peers_file } $self->files;
	my @puts = map { "put $_->[0] " . JSON::PP->new->allow_nonref->encode($self->with_new_ids($_->[1])) } StoredState::entries($self->{state}, 'key');

	$self->put_files($_, qr{/etcd-[^/]*\.initialized$|/patroni_store\.2390/}) for $self->{is_built_in} ? NODES : PROXY;
	$self->control_dcs('start --no-block');
	$hosts->wait_for('etcd has all its voters', sub {
		my ($seen) = @_;

		return (${$seen} = $hosts->run_on(1, $self->{is_built_in} ? 'patroni_ctl store' : "$etcdctl endpoint health")) =~ /^0 /;
	});
	$hosts->on(1, "$etcdctl txn --interactive=false", input => join "\n", '', @puts, '', '', '');

	# "member list" prints the IDs in hexadecimal
	my %id_of = reverse $hosts->on(1, "$etcdctl member list") =~ m{^(\w+), .*?//([\d.]+:\d+)}mg;

	no warnings 'portable';    ## no critic (ProhibitNoWarnings)
	$self->{new_ids}{ $peers->{$_} } = hex $id_of{$_} for keys %{ $peers // {} };
	return $self->control_dcs('stop');
}

# Start the services, as a boot does.
sub start
{
	my ($self) = @_;

	$self->{hosts}->on(PROXY, 'systemctl start pgbouncer haproxy') if $self->has_proxies;
	$self->control_dcs('start --no-block');
	$self->{hosts}->on($_, 'systemctl start --no-block patroni_supervisor@main') for NODES;
	return unless $self->fact('is_paused');
	$self->{hosts}->wait_for('all members are known to be stopped', sub {
		my ($seen) = @_;

		return (${$seen} = $self->{hosts}->run_on(1, 'patroni_ctl list -f tsv')) =~ /^0 (?:.*\tstopped\t){3}/s;
	});
	return $self->{hosts}->on(1, 'patroni_ctl start-cluster');
}

sub has_proxies { my ($self) = @_; return exists decode_json($self->stored_key('config'))->{proxies}; }

# Remove the hosts and the repository, for the next cluster.
sub discard
{
	my ($self) = @_;

	$self->{hosts}->discard($_) for @{ $self->{hosts_used} };
	File::Path::remove_tree($self->{hosts}->path(1, '') =~ s{[^/]+/root$}{pgbackrest}r, { keep_root => 1 });
	return;
}

1;
