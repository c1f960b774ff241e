# The manual: its links lead somewhere, the commands, options and SQL objects that it names exist, and
# docs/tls.md works on a running cluster as it is written.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

sub has_target
{
	my ($page, $link) = @_;
	my ($file, $anchor) = split /#/, $link;

	$file = $file eq '' ? $page : $page =~ s{[^/]*$}{$file}r;
	return -e $file && (!$anchor || grep { lc($_) =~ s/[^\w -]//gr =~ tr/ /-/r eq $anchor } PatroniCluster::slurp($file) =~ /^#+ (.*)/mg);
}

for my $page (glob '*.md docs/*.md')
{
	is(join(' ', grep { !has_target($page, $_) } PatroniCluster::slurp($page) =~ /\]\(([^):]+)\)/g), '', "links of $page");
}

my $cluster = PatroniCluster->new('tls', members => 2, dcs => { LONG_LEASE },
	config => sub { $_[1]{restapi}{authentication} = { username => 'operator', password => 'rest' } });
my $page = PatroniCluster::slurp('docs/tls.md') =~ s{/etc/patroni_bgw}{$cluster->{base}}gr =~ s/10\.0\.0\.1/127.0.0.1/r;
my ($one, $two) = $cluster->nodes;
my $step = 0;

# a configuration may be a directory of files, which are merged
$_->{yaml} = $_->{directory} for $one, $two;
$cluster->start;

my $manual = join '', map { PatroniCluster::slurp($_) } glob 'README.md docs/*.md';
# the first are files, keys of JSON, Patroni's loggers, and a hidden setting
my %is_known = map { $_ => 1 } qw(yml conf c log sync service dynamic name scope version ha postgresql api sync_generation), split /\n/, $one->sql(
	"SELECT proname::text FROM pg_proc WHERE pronamespace = 'patroni'::regnamespace"
	  . " UNION SELECT relname FROM pg_class WHERE relnamespace = 'patroni'::regnamespace"
	  . " UNION SELECT split_part(name, '.', 2) FROM pg_settings WHERE name LIKE 'patroni.%'");
my @unknown;

is(join(' ', grep { !$is_known{$_} } $manual =~ m{(?<![\w/.-])patroni\.([a-z_]+)}g), '', 'functions, views and settings');
while ($manual =~ /(?:^|`|    |sudo )patroni_ctl (?:-c \S+ )?([a-z][a-z-]+)([^`\n|#;]*)/mg)
{
	my ($command, $rest) = ($1, $2);
	my ($status, $help) = PatroniCluster::run_command([ 'patroni_ctl', $command, '--help' ]);

	push @unknown, "$command$rest" if $status != 0 || grep { $help !~ /\Q$_\E\b/ } $rest =~ / (--?[a-z][a-z-]*)/g;
}
is(join("\n", @unknown), '', 'commands of patroni_ctl, and their options');

is((PatroniCluster::run_command([ 'sh', '-ec', "cd $cluster->{base}; $_" ]))[0], 0, 'a command') for $page =~ /^```sh\n(.*?)^```/msg;
for my $settings ($page =~ /^```yaml\n(.*?)^```/msg)
{
	PatroniCluster::spew("$_->{directory}/step" . $step++ . '.yml', $settings), $_->reload for $one, $two;
	$_->wait_for_sql("SELECT current_setting('ssl')::bool") for $one, $two;
}
$cluster->wait_for('HTTPS', sub { 2 == grep { $cluster->key_json("members/$_->{name}")->{api_url} =~ /^https/ } $one, $two });
$cluster->switch_to($two);
$cluster->wait_until_published;
like($one->sql('SELECT conninfo FROM pg_stat_wal_receiver'), qr/sslmode=verify-full/, 'a standby verifies its primary');
like(($cluster->patroni_ctl('check'))[1], qr/\A(?!.*(?:log in|answer|refuse|certificate)).*Members: 2/s, 'all connections work');

done_testing();
