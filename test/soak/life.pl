#!/usr/bin/perl
# life.pl: the soak test of a cluster's life.  soak.pl checks the options and starts this as the first process of new namespaces.

use strict;
use warnings;

use FindBin;
use lib $FindBin::RealBin;

use List::Util qw(first);
use Soak::Life::Backups;
use Soak::Life::Cluster;
use Soak::Life::Layout;
use Soak::Life::Operations;
use Soak::Life::Plan;
use Soak::Run qw(check);
use Soak::System qw(now read_file);
use Soak::Verdict;
use Time::HiRes qw(sleep);

my ($logs, $seed, $minutes, $heartbeat_ms, $patience, $kinds, $disturbances, $overrides, $tools, %servers) = @ARGV;
my @versions = sort { $a <=> $b } keys %servers;
my ($cluster, %outcomes);
my %count = map { $_ => 0 } qw(steps power overlap);

local $ENV{PATH} = "/usr/local/sbin:$ENV{PATH}";
local $ENV{PG_BINDIR} = Soak::Life::Layout::bin_dir($versions[-1]);

sub start_cluster
{
	my $directory = Soak::Run::begin($logs);
	my $layout = Soak::Life::Plan::layout($seed, $overrides);

	chdir '/' or die "could not change to /: $!\n";
	Soak::Life::Layout::mount_programs($directory, $logs, $tools, %servers);
	$cluster = Soak::Life::Cluster->new(directory => $directory, logs => $logs, layout => $layout, versions => \@versions, patience => $patience);
	$cluster->note('layout: ' . join ',', map { "$_=$layout->{$_}" } sort keys %$layout);
	Soak::Life::Layout::start($cluster, $heartbeat_ms);
	$cluster->await(sub { $cluster->not_running });
	my $primary = first { $_->rest_says('primary') } $cluster->members or die "there is no primary\n";
	Soak::Life::Layout::load_data($cluster, $primary);
	$cluster->{loaded_at} = now();
	$cluster->start_clients;
	$cluster->settle;
	$primary->command(qw(backup enable --force --repository), $cluster->{repository}, $cluster->encryption_option) if $layout->{data} eq 'debian';
	return $cluster->check_members;
}

# Counting lines instead of seconds reaches all phases of an operation on a fast or a busy machine.
sub await_progress
{
	my ($operation, $draw) = @_;
	my $lines = $operation->{lines} && 1 + int $draw->{variant} * $operation->{lines};

	sleep 0.05 while $operation->{command}->is_running && ($operation->{command}->output =~ tr/\n//) < $lines;
	return sleep $draw->{coin};
}

sub lose_power
{
	my ($operation, $draw) = @_;
	my $hosts = Soak::Life::Plan::pick($draw->{target}, [ $cluster->last_primary ], [ $operation->{host} ],
		[ Soak::Life::Plan::pick($draw->{host}, $cluster->members) ], [ $cluster->members ]);
	my $seconds = 1 + int 40 * $draw->{host}**3;

	$_->freeze for @$hosts;
	$cluster->note('  power loss on ' . join(', ', map { $_->{name} } @$hosts) . " for $seconds s, after: " . $operation->{command}->summary);
	$_->power_off for @$hosts;
	sleep $seconds;
	$_->power_on for @$hosts;
	return;
}

sub start
{
	my ($operation) = @_;
	local %ENV = (%ENV, %{ $operation->{environment} // {} });

	return $operation->{command} = $cluster->command($operation->{host}, @{ $operation->{words} });
}

sub last_recorded { return $cluster->query($cluster->last_primary, 'SELECT state, started_at, message FROM patroni.rolling'); }
sub primary_start { return $cluster->query($cluster->last_primary, 'SELECT pg_postmaster_start_time()'); }

# Run an operation, with a power loss or another operation if one is given, and check the result.
sub execute
{
	my ($first, $disturbance, $other) = @_;
	my @operations = ($first, $other // ());
	my ($recorded, $started) = (last_recorded(), primary_start());

	$cluster->{is_disturbed} = defined $disturbance;
	start($first);
	if ($disturbance)
	{
		await_progress($first, $disturbance);
		$count{ $disturbance->{kind} }++ if $first->{command}->is_running;
		$other ? start($other) : lose_power($first, $disturbance);
	}
	$_->{outcome} = $_->{command}->outcome for @operations;
	$cluster->await_idle;

	# The members continue without the command, so their record has the last word.
	if ($first->{is_recorded} && $disturbance && !$other && $first->{outcome} ne 'succeeded' && (my $record = last_recorded()) ne $recorded)
	{
		$cluster->note("  patroni.rolling: $record");
		$first->{outcome} = $record =~ /^done/ ? 'succeeded' : 'failed';
	}
	die "the command failed, but only after it had stopped the primary\n" if !$disturbance && $first->{outcome} eq 'failed' && primary_start() ne $started;

	# The other conclusions wait for all members, so first establish which ones should be running.
	$cluster->{has_finished} = grep { $_->{kind} eq 'finish' && $_->{outcome} eq 'succeeded' } @operations;
	my %rank = (upgrade => 0, node => 1, rotation => 3);
	for my $operation (sort { ($rank{ $a->{kind} } // 2) <=> ($rank{ $b->{kind} } // 2) } @operations)
	{
		$outcomes{ $operation->{kind} }{ $operation->{outcome} }++;
		$operation->{conclude}->(@{$operation}{qw(outcome command)}) if $operation->{conclude};
	}
	return $cluster->check_members;
}

sub take_step
{
	my ($step) = @_;
	my $operation = Soak::Life::Operations::prepare($cluster, $step->{operation}) or return;
	my $disturbance = $operation->{is_undisturbed} ? 'none' : $step->{disturbance}{kind};
	my $other = $disturbance eq 'overlap' ? Soak::Life::Operations::prepare($cluster, $step->{other}) : undef;
	my $has_power_loss = $disturbance eq 'power';

	$cluster->note('step ' . ++$count{steps} . ": $operation->{kind}" . ($other ? ", overlapped by $other->{kind}" : $has_power_loss ? ', with a power loss' : ''));
	execute($operation, $other || $has_power_loss ? $step->{disturbance} : undef, $other);
	if ($operation->{outcome} eq 'failed' && $operation->{remedy} && $operation->{remedy}->($operation->{command}->output))
	{
		$cluster->settle;
		($operation->{host}) = $cluster->standbys;    # as --discard-old-data requires
		execute($operation);
	}
	$cluster->{labels}{ $_->{Backup} } = 1 for $cluster->last_primary->list('backup');
	$cluster->note(sprintf '  %d members have the right rows at %s; %s is the primary, on version %d',
		scalar $cluster->serving, $cluster->mark->{name}, $cluster->last_primary->{name}, $cluster->{version});
	return;
}

sub live
{
	my $deadline = now() + 60 * $minutes;

	$cluster->mark;
	for my $step (Soak::Life::Plan::steps($seed, 60 * $minutes, [ split /,/, $kinds ], [ split /,/, $disturbances ]))
	{
		take_step($step) if now() < $deadline;
	}
	return;
}

sub judge
{
	my ($error) = @_;
	my $ended_early = $cluster->stop_clients;
	my @backup_problems = $error ? () : Soak::Life::Backups::problems($cluster);

	printf "\nseed %d: %d steps; %d power losses and %d other commands during a command; %d hints followed\n", $seed,
		@count{qw(steps power overlap)}, $cluster->{hints_followed} // 0;
	for my $kind (sort keys %outcomes)
	{
		print "$kind: ", join(', ', map { "$outcomes{$kind}{$_} $_" } reverse sort keys %{ $outcomes{$kind} }), "\n";
	}
	printf "writes: %d acknowledged\n\n", scalar @{ $cluster->records };
	check('after each step, all members are healthy and have what the commands reported', split /\n/, $error);
	check('each backup that is listed as restorable has the right rows', @backup_problems) unless $error;
	check('some operation succeeded', grep({ $_->{succeeded} } values %outcomes) ? () : 'none did') unless $error;
	check('the clients ran until the end', $ended_early ? "$ended_early of them did not" : ());
	check('there never were two writers', Soak::Verdict::two_writers(@{ $cluster->records }));

	# The services of a removed node exit for good.  On any other node, that fails the first check.
	check('no process crashed', grep { !/exited with code/ } map { Soak::Verdict::crashes(read_file($_)) } glob "$logs/host*.log");
	return;
}

eval {
	start_cluster();
	judge(eval { live(); '' } // $@);
	1;
} or check('the test ran to its end', split /\n/, $@);
exit Soak::Run::end($logs, $cluster);
