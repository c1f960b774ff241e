# capture_release.pl RELEASE FOLDER: the part of scripts/capture-release.sh that runs the release.
#
# The cluster uses each feature below that the release's patroni_ctl offers.  It is stopped and saved in these states:
#
#   unkeyed    after the rotation of one password, if the release then has no random key for its secrets
#   stopped    after setup, switchovers, a change of the nodes, proxies, a rotation and a backup
#   restored   after a restore, with the old data still in place
#   upgraded   after a major upgrade and "upgrade finish", with the old paths still in the configuration file
#
# When a release stores something new, add the commands that cause it here, and their test to t/990_stored_releases.pl.

use strict;
use warnings;

use Archive::Tar;
use Hosts;
use JSON::PP qw(decode_json);
use MIME::Base64 qw(decode_base64);
use PatroniCluster;
use StoredState;

STDOUT->autoflush;

my ($release, $folder) = @ARGV;
my $obstacle = Hosts::obstacle();

die "there can be no hosts: $obstacle\n" if $obstacle;

my $hosts = Hosts->new(interval_s => 1);
my $major = Hosts::major();
my $ctl = 'patroni_ctl -c /etc/patroni_bgw/main.yml';
my $is_built_in = offers('', 'setup');
my (%facts, @previous);

sub offers
{
	my ($command, $word) = @_;
	my (undef, $help) = PatroniCluster::run_command([ "$release/build/patroni_ctl", $command || (), '--help' ]);

	return $help =~ /^ +\Q$word\E[ =]/m ? 1 : 0;
}

sub ctl { my ($words) = @_; print "patroni_ctl $words\n"; return $hosts->on(1, "$ctl $words"); }
sub option { my ($command, $name, @value) = @_; return offers($command, $name) ? ($name, @value) : (); }

# Wait until a leader and two standbys have caught up, and "check" finds no problem but the version of etcd.  Returns the leader's host.
sub settle
{
	my $command = (offers('', 'check') ? "$ctl check 2>&1 | grep -Pz '(?s)problems: 0|may end leases early.*problems: 1' > /dev/null && " : '') . "$ctl list -f tsv";

	return $hosts->wait_for('the cluster has settled', sub {
		my ($seen) = @_;

		return (${$seen} = $hosts->run_on(1, $command)) =~ /^0 (?:.*\t(?:running|streaming)\t\d+\t0?(?![1-9u])){3}/s && ${$seen} =~ /\.(\d)\tLeader\t/ && $1;
	});
}

# Replace the staged patroni_bgw in the hosts' image.
sub install_release
{
	my ($status, undef, $errors) = PatroniCluster::run_command([ 'sh', '-ec', <<"END_OF_TEXT" ]);
cd $hosts->{directory}/image/usr
rm bin/* lib/postgresql/$major/lib/* share/postgresql/$major/extension/* lib/systemd/system/*
cp $release/build/*.so lib/postgresql/$major/lib
cp $release/extension/*.sql $release/*.control share/postgresql/$major/extension
for program in $release/build/patroni_ctl $release/build/patroni_s*; do cp \$program bin; done
for unit in $release/systemd/*; do
	sed 's,\@BINDIR\@,/usr/bin,g; s,\@SYSCONFDIR\@,/etc/patroni_bgw,g; s,\@DOCDIR\@,/usr/share/doc/patroni-bgw,g' \$unit > lib/systemd/system/\${unit##*/}
done
END_OF_TEXT

	die "could not install the release: $errors\n" if $status != 0;
	return;
}

sub set_up
{
	$hosts->on(1, join ' ', qw(patroni_ctl setup --force --scope demo --members), join(',', map { "10.0.0.$_" } NODES), option(qw(setup --secure)),
		option(qw(setup --clients 10.0.0.0/24)), option(qw(setup --backup-repository /var/lib/pgbackrest)), option(qw(setup --encrypt)));
	for my $host (2, 3)
	{
		$hosts->copy(1, '/etc/patroni_bgw/main.*', $host, '/etc/patroni_bgw');
		$hosts->on($host, 'patroni_ctl setup --force');
	}
	return;
}

# Without "setup": the release's example, and an external etcd.
sub set_up_by_hand
{
	my $etcd = '10.0.0.' . PROXY;
	my $example = PatroniCluster::slurp("$release/examples/patroni.yml");

	$hosts->on(PROXY, 'cat > /etc/default/etcd && systemctl start etcd', input => join "\n", 'ETCD_DATA_DIR=/tmp/etcd',
		"ETCD_LISTEN_CLIENT_URLS=http://$etcd:2379", "ETCD_ADVERTISE_CLIENT_URLS=http://$etcd:2379\n");
	$example =~ s/ *#.*//g;
	$example =~ s/\n+/\n/g;
	$example =~ s/(?:^    - .*:2379\n)+/    - $etcd:2379\n/m;
	$example =~ s/CHANGE_ME_(\w+)/made-up-\L$1/g;
	$example =~ s/batman/demo/g;
	$example =~ s/synchronous_mode: \Koff/quorum/;
	for my $host (NODES)
	{
		$hosts->on($host, 'install -o postgres -m 600 /dev/stdin /etc/patroni_bgw/main.yml && systemctl start --no-block patroni_supervisor@main',
			input => $example =~ s/node1/node$host/r =~ s/10\.0\.0\.1:/10.0.0.$host:/gr);
	}
	return;
}

sub switch_to
{
	my ($host) = @_;
	my $name = $is_built_in ? "10.0.0.$host" : "node$host";
	my $output = ctl("switchover demo --force --candidate $name");

	return settle() == $host || die "no switchover to $name: $output\n";
}

sub add_proxies
{
	my $proxy = '10.0.0.' . PROXY;

	$hosts->on(PROXY, 'systemctl start pgbouncer haproxy');
	$hosts->add_proxy(1, "$ctl proxy add $_", PROXY) for "pgbouncer $proxy --databases app", "haproxy $proxy";
	for my $host (NODES)
	{
		$hosts->wait_for("node $host has the proxies", sub { $hosts->run_on($host, 'grep -q haproxy /var/lib/postgresql/*/demo.patroni-config') =~ /^0/ });
		$hosts->on($host, "$ctl renew-certificate");
	}
	return;
}

# --- saving ---

# What only a running cluster can report.
sub read_facts
{
	my $dump = $hosts->on(1, "cd / && runuser -u postgres -- /usr/lib/postgresql/$major/bin/pg_dumpall -h /var/run/postgresql --schema-only --no-comments");
	my $version = $hosts->sql(1, q{SELECT extversion FROM pg_extension WHERE extname = 'patroni_bgw'});

	$dump =~ s/^(?:--.*|SET .*|\\(?:un)?restrict .*|CREATE ROLE postgres;|)\n//mg;
	$dump =~ s/^CREATE EXTENSION .*patroni_bgw .*\K;/ VERSION '$version';/m;
	$facts{schema} = StoredState::pack_text("$dump\n");
	$facts{extension} = [ extension_objects($hosts, 1) ];
	$facts{dcs} = $is_built_in ? 'built-in' : 'etcd';
	$facts{passwords} = { map { $_ => ctl("show-password $_") } qw(superuser replication restapi dcs) } if offers('', 'show-password');
	return { map { $_ => $hosts->sql($_, 'SELECT slot_name, plugin FROM pg_replication_slots ORDER BY 1') } NODES };
}

sub read_keys
{
	my $answer = decode_json($hosts->on(1, etcdctl($is_built_in) . q{ get --prefix '' -w json}));

	return map { ('key ' . decode_base64($_->{key}) => decode_base64($_->{value} // '')) } grep { !$_->{lease} } @{ $answer->{kvs} };
}

# The facts about the data directories of a node.
sub read_data_directories
{
	my ($host, $slots) = @_;
	my %found;

	for my $directory (split /\n/, $hosts->on($host, q{find /var/lib/postgresql -path '*/global/pg_control' | sed 's,/global/.*,,'}))
	{
		my $version = $hosts->on($host, "cat $directory/PG_VERSION");
		my %control = $hosts->on($host, "/usr/lib/postgresql/$version/bin/pg_controldata $directory") =~ /^(.+?): +(.*)/mg;

		$found{"data $host $directory"} = {
			major => $version + 0,
			system_identifier => $control{'Database system identifier'},
			wal_file => $control{"Latest checkpoint's REDO WAL file"},
			data_id => data_id($hosts, $host, $directory),
			$directory =~ m{/demo$} ? (slots => [ split /\n/, $slots ]) : (),
		};
	}
	return %found;
}

# Is this a file or directory that the release has written, or one that is needed with those?
sub is_saved
{
	my ($path, $host, @data_directories) = @_;
	my ($inside) = map { $path =~ m{^\Q$_\E/(.+)} } @data_directories;

	return $inside =~ m{(?:^|/)patroni[^/]*$|\.history$|^(?:postgresql(?:\.auto)?\.conf|pg_hba\.conf|\w+\.signal)$} if defined $inside;
	if ($path =~ m{^/var/lib/pgbackrest/(.*)})
	{
		return $host == REPOSITORY_HOST && $1 =~ m{^\w+(?:/demo(?:/(?:patroni.*|\w+\.info|\d+-\d+(?:/\w+\.history)?))?)?$};
	}
	return $path !~ m{/patroni_store[^/]*/(?!member(?:/patroni.*)?$)|\.(?:server-log|diverged-wal)/|\.log$|/spool/.|/pgbackrest-[^/]+/(?:lock|log)/.};
}

# The entries for a host's files, by path.
sub read_files
{
	my ($host, @data_directories) = @_;
	my $places = $host != PROXY ? '/etc/patroni_bgw /var/lib/patroni_bgw /var/lib/postgresql /var/lib/pgbackrest /etc/systemd/system/patroni*'
	  : !$is_built_in ? '/etc/default/etcd'
	  : offers('', 'proxy') ? '/etc/pgbouncer /etc/haproxy /etc/systemd/system/* /var/lib/patroni_bgw -newer /etc/hostname' : return;
	my @paths = grep { is_saved($_, $host, @data_directories) } split /\n/, ($hosts->try_on($host, "find $places '(' -type f -o -type d ')'"))[1];
	my $archive = decode_base64($hosts->on($host, 'tar -c --no-recursion --hard-dereference -T - | base64', input => join "\n", @paths));

	open(my $handle, '<', \$archive) or die "could not read the archive: $!\n";
	my @files = Archive::Tar->new($handle)->get_files;
	close $handle;
	return map {
		('/' . $_->full_path =~ s{/$}{}r => [ $_->uname . ':' . $_->gname, sprintf('%o', $_->mode), $_->is_dir ? () : StoredState::pack_text($_->get_content // '') ])
	} @files;
}

# Stop the cluster, and save its state.  "stop-cluster" would replace the record of the last operation.
sub stop_and_save
{
	my ($name, %option) = @_;
	my $slots = read_facts();
	my (%state, %hosts_of);

	ctl('stop-cluster demo --force') if $option{stop_cluster};
	$hosts->on($_, 'systemctl stop patroni_supervisor@main') for reverse NODES;
	%state = (read_keys(), 'fact is_paused' => $option{stop_cluster} ? 1 : 0, map { ("fact $_" => $facts{$_}) } keys %facts);
	$hosts->on($_, 'systemctl stop patroni_store@main') for $is_built_in ? NODES : ();
	for my $host (NODES, PROXY)
	{
		my %directories = $host == PROXY ? () : read_data_directories($host, $slots->{$host});
		my %files = read_files($host, map { (split / /)[2] } keys %directories);

		%state = (%state, %directories);
		push @{ $hosts_of{$_}{ JSON::PP::encode_json($files{$_}) } }, $host for keys %files;
	}
	for my $path (keys %hosts_of)
	{
		$state{ 'file ' . join(',', @{ $hosts_of{$path}{$_} }) . " $path" } = decode_json($_) for keys %{ $hosts_of{$path} };
	}
	StoredState::save($folder, $name, \%state, @previous);
	@previous = ($name, \%state);
	print "saved $folder/$name.json\n";
	return;
}

sub start_again
{
	$hosts->on($_, 'systemctl start --no-block patroni_store@main patroni_supervisor@main') for NODES;
	if ($previous[1]{'fact is_paused'})
	{
		$hosts->wait_for('the members run', sub { $hosts->run_on(1, "$ctl list -f tsv") =~ /^0 (?:.*\t10\.0\.0\.\d\t[^\n]*stopped){3}/s });
		ctl('start-cluster demo');
	}
	return settle();
}

sub save_unkeyed_state
{
	add_proxies();
	ctl('rotate-password replication --force');
	stop_and_save('unkeyed', stop_cluster => 1);
	return start_again();
}

# --- the cluster's life ---

install_release();
$hosts->boot($_) for NODES, PROXY;
$is_built_in ? set_up() : set_up_by_hand();
$hosts->wait_for('the cluster is initialized', sub { $hosts->run_on(1, "$ctl show-config demo") =~ /^ttl:/m });

# time limits for a busy machine
ctl(join ' -s ', 'edit-config demo --force', qw(ttl=30 retry_timeout=10), ctl('show-config demo') =~ /^heartbeat_timeout/m ? 'heartbeat_timeout=10s' : (),
	offers('', 'proxy') ? map { "proxies.pgbouncer.$_" } qw(connect_timeout=5 pause_timeout=60 resume_timeout=600) : ());
switch_to(2) if settle() == 1;
switch_to(1);
ctl('edit-config demo --force -s failsafe_mode=true') if ctl('show-config demo') !~ /^heartbeat_timeout/m;
$hosts->sql(1, <<'END_OF_TEXT');
CREATE USER app PASSWORD 'secret';
CREATE DATABASE app OWNER app;
GRANT USAGE ON SCHEMA patroni TO app;
GRANT SELECT ON patroni.member TO app;
CREATE VIEW public.member_names AS SELECT name FROM patroni.member;
END_OF_TEXT
save_unkeyed_state() if offers('', 'rotate-password') && ctl('rotate-password --help') !~ /"key"/;
ctl("node $_ 10.0.0.4" . ($_ eq 'remove' ? ' --force' : '')) for offers('', 'node') ? qw(add remove) : ();
add_proxies() if offers('', 'proxy');
ctl('rotate-password all --force') if offers('', 'rotate-password');

my $has_slot = ctl('show-config demo') =~ /^keep_logical_slots: true/m || $hosts->sql(1, 'SHOW wal_level') eq 'logical' && ctl('show-config demo') !~ /^ignore_slots/m;

if ($has_slot)
{
	$hosts->sql(1, q{SELECT pg_create_logical_replication_slot('feed', 'pgoutput')});
	$hosts->wait_for("node $_ has the slot", sub {
		$hosts->sql(1, q{SELECT pg_replication_slot_advance('feed', pg_logical_emit_message(true, 'test', ''))});
		$hosts->sql($_, q{SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'feed'});
	}) for 2, 3;
}
settle();
ctl('backup now') if offers('', 'backup');
stop_and_save('stopped', stop_cluster => offers('', 'stop-cluster'));
exit unless offers('', 'restore');

start_again();
$hosts->sql(1, q{SELECT pg_drop_replication_slot('feed')}) if $has_slot;
$hosts->sql(1, q{SELECT pg_create_restore_point('captured')});
ctl('restore --force --name captured');
switch_to(1) if settle() != 1;
stop_and_save('restored');
exit unless $ENV{NEXT_BINDIR};

switch_to(1) if start_again() != 1;
install_next_server($hosts);
$major = Hosts::major($ENV{NEXT_BINDIR});

# see "What the upgrade tests work around" in t/README.md
$hosts->sql(1, 'UPDATE pg_attribute SET attoptions = NULL WHERE attoptions IS NOT NULL AND attrelid >= 16384');
ctl("upgrade --to $major --force --timeout 240");
ctl('upgrade finish --force');
ctl('backup now');
settle();
stop_and_save('upgraded');
