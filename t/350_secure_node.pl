# A cluster with HTTPS, a protected configuration and all passwords in files works, and shows no secret.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

plan skip_all => 'curl or openssl is not installed' if grep { !PatroniCluster::program($_) } qw(curl openssl);

my $certificate;
my $cluster = PatroniCluster->new('secure', members => 2, dcs => { LONG_LEASE }, config => sub {
	my ($node, $config) = @_;
	my $base = $node->{cluster}{base};

	$certificate //= PatroniCluster::make_certificate("$base/node");
	$config->{restapi} = { %{ $config->{restapi} }, plain_http_checks => 'on',
		certfile => "$certificate.crt", keyfile => "$certificate.key", cafile => "$certificate.crt",
		authentication => { username => 'admin', password_file => '$CREDENTIALS_DIRECTORY/rest' } };
	PatroniCluster::spew("$base/rest", "first-rest-secret\n");
	for my $role (qw(superuser replication rewind))
	{
		my $settings = $config->{postgresql}{authentication}{$role};

		PatroniCluster::spew($settings->{password_file} = "$base/$role", delete($settings->{password}) . "\n");
	}
});
my ($one, $two) = $cluster->nodes;
my %credentials = (environment => { CREDENTIALS_DIRECTORY => $cluster->{base} });

$cluster->start_etcd;
$one->start(%credentials);
$cluster->wait_for_leader;
$two->start(%credentials);
$cluster->wait_until_streaming;
$cluster->wait_until_published;

sub plain
{
	my ($node, $path) = @_;

	return HTTP::Tiny->new(timeout => 60)->get("http://$node->{host}:$node->{rest_port}$path");
}

sub ctl_ok
{
	my ($pattern, @words) = @_;
	my ($status, $out, $err) = $cluster->patroni_ctl({%credentials}, @words);

	return ok($status == 0 && $out =~ $pattern && $err eq '', "patroni_ctl $words[0]") || diag("$status\n$out\n$err");
}

# --- what a client without credentials gets ---

ctl_ok(qr/Configuration changed/, 'edit-config', '--force', '--pg', 'archive_command=true hunter2', '--pg', 'event_source=hunter2');
$cluster->wait_for('a restart is pending', sub {
	2 == grep { $one->rest($_, auth => 'admin:first-rest-secret')->{content} =~ /hunter2/ } qw(/patroni /cluster) });
like($one->rest($_, auth => 'admin:first-rest-secret')->{content}, qr/true hunter2/, "$_ with the password") for qw(/config /overview);
is($one->rest('/config')->{json}{postgresql}{parameters}{archive_command}, '***', '/config without it is masked');
like($one->rest($_)->{content}, qr/\A(?!.*hunter2).*$one->{name}/s, "$_ without it has no configuration")
  for qw(/ /patroni /cluster /overview /metrics);
$cluster->is_soon(sub { join ' ', map { plain(@$_)->{status} } [ $one, '/primary' ], [ $two, '/primary' ], [ $two, '/replica' ], [ $two, '/metrics' ] },
	'200 503 200 200', 'health checks and metrics over plain HTTP');
is(plain($one, '/config')->{status}, 403, 'but not the configuration');

# --- patroni_ctl ---

ctl_ok(qr/^postgres\tpostgres$/m, 'query', '-c', 'SELECT current_user, current_database()');
ctl_ok(qr/Successfully switched over to "$two->{name}"/, 'switchover', '--force', '--candidate', $two->{name});
$cluster->wait_until_streaming;
my ($status, $out, $err) = $cluster->patroni_ctl('list');
ok($status == 0 && $out =~ /$two->{name}/, 'list needs no REST API password');
like($err, qr/could not find the systemd credential "rest"/, 'and reports the missing credential');

# --- reload ---

sub reload_logs
{
	my ($pattern) = @_;
	my $offset = $one->log_size;

	$one->reload;
	$one->wait_for_log(qr/(?:reloaded|could not reload) the configuration/, $offset);
	return like($one->log_text($offset), $pattern, "a reload logs $pattern");
}

PatroniCluster::spew("$cluster->{base}/rest", "second-rest-secret\n");
reload_logs(qr/reloaded the configuration/);
is($one->rest('/config', auth => 'admin:first-rest-secret')->{status}, 401, 'the old password is refused');
unlink "$cluster->{base}/rest";
reload_logs(qr/restapi\.authentication\.password_file: cannot use ".*rest": .*No such file/);
is($one->rest('/config', auth => 'admin:second-rest-secret')->{status}, 200, 'the new one stays in force');
PatroniCluster::spew("$cluster->{base}/rest", "second-rest-secret\n");
{
	local $one->{config}{postgresql}{data_dir} = "$one->{directory}/elsewhere";
	$one->write_config;
	reload_logs(qr/the data directory cannot be changed by a reload/);
}
$one->write_config;

local $ENV{CREDENTIALS_DIRECTORY} = $cluster->{base};
($status, $out, $err) = $cluster->run_supervisor('--print', $one->{yaml});
is($status, 0, '--print') or diag($err);
my $shown = join '', $out, $err, map { $_->log_text } $one, $two;
is_deeply([ $one->passwords_in($shown), $shown =~ /(\w+-rest-secret)/ ], [], 'no password is printed or logged');

# --- --validate rejects the lines of pg_hba that PostgreSQL rejects ---

my @lines = grep { $_ ne '' } split /\n/, <<'END';
local all all peer map=a
local all all 127.0.0.1/32 md5
local all all ident
local all all gss
local all all
host all all 10.0.0.0 md5
host all all 10.0.0.0 255.0.0.0 md5
host all all 10.0.0.0 ffff:: md5
host all all 10.0.0.0/33 md5
host all all 10.0.0.0/ md5
host all all 10.0.0.0/8x md5
host all all 10.0/8 md5
host all all 10.0.0.256/8 md5
host all all ::/0 md5
host all all ::1/129 md5
host all all 10.0.0.0/8 255.0.0.0 md5
host all all 10.0.0.0/8,11.0.0.0/8 md5
host all all db1/24 md5
host all all .example.com md5
host all all samenet scram-sha-256 # a comment
host all all samehost md5#comment
host all all all scram-sha256
host all all all MD5
host all all all "md5"
host all all all md5,trust
host all all all md5,
host all all all peer
host all all all cert
host all all all md5 clientcert=verify-full
host all all all md5 trust
host a, b "c d",  +e all reject
host a ,b c all reject
host "a#b" "say ""x""" all reject
host all all md5
host all
HOST all all all md5
hostnossl all all all reject
hots all all all md5
# only a comment
END

# The view reads the file anew; a frozen supervisor cannot replace it meanwhile.
kill 'STOP', $two->{supervisor_pid};
my $hba = "$two->{data_directory}/pg_hba.conf";
my $rules = PatroniCluster::slurp($hba);
PatroniCluster::spew($hba, join('', map { "$_\n" } @lines) . $rules);
my $theirs = $two->sql('SELECT line_number FROM pg_hba_file_rules WHERE error IS NOT NULL OR type IS NULL ORDER BY 1');
PatroniCluster::spew($hba, $rules);
kill 'CONT', $two->{supervisor_pid};
PatroniCluster::spew("$cluster->{base}/hba.yml", PatroniCluster::yaml({ %{ $two->{config} },
	postgresql => { %{ $two->{config}{postgresql} }, pg_hba => \@lines } }));
($status, undef, $err) = $cluster->run_supervisor('--validate', "$cluster->{base}/hba.yml");
is($status, 1, '--validate fails');
is_deeply([ map { $lines[$_] } $err =~ /^\S*hba\.yml:\d+:\d+: error: postgresql\.pg_hba\.(\d+): /mg ],
	[ map { $lines[ $_ - 1 ] } split /\n/, $theirs ], 'for the same lines as PostgreSQL') or diag($err);

done_testing();
