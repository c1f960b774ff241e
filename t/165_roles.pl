# A copy tells how far it is, and settings for one role come and go with that role.

use strict;
use warnings;

use PatroniCluster;
use Test::More;

my $cluster = PatroniCluster->new('roles', members => 2, dcs => { LONG_LEASE }, parameters => { work_mem => '5MB' }, config => sub {
	my $postgresql = $_[1]{postgresql};

	$postgresql->{parameters_primary} = { Work_Mem => '7MB', max_connections => 77 };
	$postgresql->{pg_hba_replica} = [ 'local template1 all reject', @{ $postgresql->{pg_hba} } ];
	$postgresql->{basebackup} = [ { 'max-rate' => '128k' } ];
});
my ($one, $two) = $cluster->nodes;

$cluster->start($one);
like($one->log_text, qr/"max_connections" has no effect here/, 'what cannot differ by role is said');
$two->start;
my %asks = (
	list => sub { ($cluster->patroni_ctl('list'))[1] },
	REST => sub { $two->rest('/patroni')->{content} },
	SQL => sub { $one->sql('SELECT patroni.status()') });
$cluster->is_soon(sub { scalar($asks{$_}->() =~ /copied \d+ of \d\d MB \(\d+%\), about \d+ \w+ left/) }, 1, "progress: $_") for sort keys %asks;
$two->stop;
delete $two->{config}{postgresql}{basebackup};
$two->write_config;
$two->start;
$cluster->wait_until_published;
unlike($asks{list}->(), qr/Progress/, 'it goes with the copy');

sub shows
{
	my ($node) = @_;

	return $node->sql('SHOW work_mem') . (($node->try_sql('SELECT', database => 'template1'))[0] == 0 ? ' open' : ' closed');
}

for my $pair ([ $one, $two ], [ $two, $one ])
{
	my ($primary, $standby) = @$pair;

	$cluster->switch_to($primary);
	$cluster->wait_until_streaming;
	$cluster->is_soon(sub { shows($primary) }, '7MB open', "$primary->{name} has the settings of a primary");
	is(shows($standby), '5MB closed', "$standby->{name} those of a replica");
}

done_testing();
