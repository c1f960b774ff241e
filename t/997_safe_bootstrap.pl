# Without options, initdb gets checksums and no "trust".

use strict;
use warnings;

use PatroniCluster;
use Test::More;

# The only member of a cluster whose pg_hba.conf is the one that initdb writes with these options.
sub new_member
{
	my ($name, @options) = @_;
	my $cluster = PatroniCluster->new($name, members => 1, dcs => { LONG_LEASE }, config => sub {
		delete $_[1]{postgresql}{pg_hba};
		$_[1]{postgresql}{listen} = "127.0.0.1,$_[1]{postgresql}{listen}" if $_[0]{host} ne '127.0.0.1';
		$_[1]{bootstrap}{initdb} = [ { locale => 'C' }, @options ];
	});

	return ($cluster->nodes)[0];
}

sub query
{
	my ($node, $password, $sql) = @_;

	return $node->{cluster}->run_on($node, 'env', "PGPASSWORD=$password", qw(psql -XAtw -h 127.0.0.1 -U postgres -p), $node->{port}, '-c', $sql);
}

sub start
{
	my ($node) = @_;

	$node->{cluster}->start_etcd;
	$node->start;
	return $node->{cluster}->wait_for('the cluster is created', sub { $node->{cluster}->key('initialize') && $node->rest('/primary')->{status} == 200 });
}

my $facts = q{SELECT current_setting('data_checksums'), string_agg(DISTINCT auth_method, ' ') FROM pg_hba_file_rules};

my $node = new_member('safe');
start($node);
like(query($node, $node->{passwords}{superuser}, $facts), qr/^0 on\|peer scram-sha-256\s*$/, 'a new cluster has checksums, and no rule with trust');
like(query($node, '', 'SELECT'), qr/^2 .*password/s, 'the superuser needs its password');
like($node->ctl('check'), qr/\A(?!.*"trust").*WAL is not archived/s, 'check has no remark about that');

# --- the user's choice ---

$node = new_member('chosen', { auth => 'trust' }, { 'data-checksums' => JSON::PP::false });
start($node);
my $checksums = query($node, '', 'SHOW server_version_num') =~ /^0 1[5-7]/ ? 'off' : 'on';
like(query($node, '', $facts), qr/^0 $checksums\|trust\s*$/, 'options of initdb override the defaults');
like($node->ctl('check'), qr/without authentication, by the method "trust"/, 'check reports trust');

done_testing();
