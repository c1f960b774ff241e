# run as root
# The configuration and the usual command lines of the previous release give the same settings, files and columns with this one,
# except as t/lib/ChangedDefaults.pm explains.

use strict;
use warnings;

use ChangedDefaults;
use Hosts;
use JSON::PP ();
use PatroniCluster;
use Test::More;
use TwoReleases;

my $obstacle = Hosts::obstacle();

plan skip_all => "this test needs hosts with systemd: $obstacle" if $obstacle;
plan skip_all => 'the previous release is not built' unless has_old_release();

my $hosts = Hosts->new;
my $library = '/usr/lib/postgresql/' . Hosts::major() . '/lib';
my $extensions = '/usr/share/postgresql/' . Hosts::major() . '/extension';
my $units = 'patroni_supervisor@main patroni_store@main';
my $psql = 'cd /; runuser -u postgres -- psql -XAtq';

sub on { my ($command) = @_; return $hosts->on(1, $command); }

sub put_in_image
{
	my ($name, @files) = @_;

	return system('install', '-D', '-t', "$hosts->{directory}/image/usr/releases/$name", @files) == 0 || BAIL_OUT("no copy of $name");
}

sub use_release
{
	my ($name) = @_;

	return on("cd /usr/releases/$name; install patroni_ctl patroni_store patroni_supervisor /usr/bin; install *.so $library; install -m 644 *.control $extensions");
}

sub wait_for_leader { return $hosts->wait_for('the member leads', sub { ($hosts->try_on(1, 'sleep 0.5; patroni_ctl show-config; patroni_ctl list -f tsv'))[1] =~ /ttl:.*\tLeader\trunning/s }); }

# The lines of a text without comments, secrets and other values that differ in each run.
sub lines_of
{
	my ($text) = @_;

	$text =~ s/-----BEGIN .*?-----END [^\n]*//sg;
	$text =~ s/(?:^|\s)[#;](?:\s.*)?$//mg;
	$text =~ s/[\w+\/\$:=]{32,}/SECRET/g;
	$text =~ s/(?<=patroni_bgw[.])[[:xdigit:]]{8,}/ID/g;
	return grep { $_ ne '' } map { s/\s+/ /gr =~ s/^ | $//gr } split /\n/, $text;
}

# For YAML, each value with the keys that lead to it.
sub settings_of
{
	my ($text) = @_;
	my (@path, @settings);

	for my $line (split /\n/, $text)
	{
		my $depth = length(($line =~ /^( *(?:- )?)/)[0]);
		my ($content) = lines_of($line) or next;

		pop @path while @path && $path[-1][0] >= $depth;
		if ($content =~ /^(\S+):$/) { push @path, [ $depth, $1 ]; }
		else { push @settings, join '.', (map { $_->[1] } @path), $content =~ tr/"//dr; }
	}
	return @settings;
}

sub keys_of
{
	my ($value, $path) = @_;

	return map { keys_of($_, $path) } @$value if ref $value eq 'ARRAY';
	return ref $value eq 'HASH' ? map { ("$path$_", keys_of($value->{$_}, "$path$_.")) } keys %$value : ();
}

# What "setup" writes for a new cluster.  A file outside /etc/patroni_bgw starts nothing.
sub new_files
{
	my ($plain) = @_;
	my %options = (plain => $plain, secure => '--secure', backups => '--secure --backup-repository /var/lib/pgbackrest');

	return map {
		("setup $_" => [ settings_of(on("rm -f /root/new*; patroni_ctl setup $options{$_} --force --scope demo --members 10.0.0.1,10.0.0.2,10.0.0.3"
			. ' --clients 10.0.0.0/24 /root/new.yml >&2 && cat /root/new.yml')) ])
	} keys %options;
}

# What the running cluster uses and prints.
sub cluster_facts
{
	my %facts = (
		settings => [ settings_of(on('patroni_supervisor --print /etc/patroni_bgw/main.yml')) ],
		parameters => [ lines_of(on(qq{$psql -F ' = ' -c "SELECT name, setting FROM pg_settings WHERE source IN ('configuration file', 'command line')"})) ],
		pg_hba => [ lines_of(on(qq{$psql -c "SELECT pg_read_file(current_setting('hba_file'))"})) ]);

	for my $type ('haproxy 10.0.0.21', 'pgbouncer 10.0.0.21 --databases app')
	{
		my $script = on("patroni_ctl proxy add $type");

		# The script keeps its TLS settings in variables, whose values are compared.
		for my $name (qw(rest_tls presented sslmode members_ca))
		{
			my ($value) = $script =~ /^(?:\w+=\S+ )*$name=(?|"([^"]*)"|(\S+))/m or next;
			my ($service) = split ' ', $type;

			$value =~ s/\$service\b/$service/g;
			$script =~ s/\$$name\b/$value/g;
		}
		$facts{ $type =~ s/ .*//r } = [ lines_of(join "\n", $script =~ /<< ?'?(\w+)'?\n(.*?)^\1$/msg) ];
	}
	$facts{pgbackrest} = [ lines_of(on('find /var/lib -name pgbackrest.conf -exec cat {} +')) ];
	for my $command ('list', 'list -e', 'store', 'check', 'backup list', 'proxy list')
	{
		my ($tsv, $json) = map { ($hosts->try_on(1, "patroni_ctl $command -f $_"))[1] } qw(tsv json);
		my $position = 0;

		$facts{"$command -f tsv"} = [ map { ++$position . " $_" } split /\t/, $tsv =~ s/\n.*//sr ];
		$facts{"$command -f json"} = [ keys_of(JSON::PP::decode_json($json), '') ];
	}
	on("patroni_ctl proxy remove $_ 10.0.0.21") for qw(haproxy pgbouncer);
	return %facts;
}

sub compare
{
	my ($old, $new) = @_;

	for my $subject (sort keys %$old)
	{
		my %before = map { $_ => 1 } @{ $old->{$subject} };
		my %after = map { $_ => 1 } @{ $new->{$subject} };
		my @differences = ((map { "- $_" } grep { !$after{$_} } sort keys %before), (map { "+ $_" } grep { !$before{$_} } sort keys %after));

		ok(scalar %before, "$subject is not empty");
		is(join("\n", grep { !ChangedDefaults::reason($subject, $_) } @differences), '', $subject);
	}
	return;
}

put_in_image('new', glob("$hosts->{directory}/image{/usr/bin,$library,$extensions}/patroni_*"));
put_in_image('old', glob(programs_of('old') . '/patroni_{ctl,store,supervisor,*.so,*.control}'));
$hosts->boot(1);

# The release notes name this option for the profile that "setup --force" wrote before.
my %new = new_files('--insecure');

use_release('old');

my %old = new_files('');

on('patroni_ctl setup --force --scope demo --members 10.0.0.1 --clients 10.0.0.0/24 --secure');
wait_for_leader();
on("$psql -c \"CREATE USER app PASSWORD 'secret'\" -c 'CREATE DATABASE app OWNER app'");
on('patroni_ctl backup enable --force --repository /var/lib/pgbackrest && patroni_ctl backup now');
%old = (%old, cluster_facts());

on("systemctl stop $_") for split ' ', $units;
use_release('new');
on("systemctl start $units");
wait_for_leader();
compare(\%old, { %new, cluster_facts() });
is(join("\n", ChangedDefaults::unused()), '', 'each listed difference still exists');

done_testing();
