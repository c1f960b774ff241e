# The operations of life.pl.  Each function takes the cluster and a draw of Soak::Life::Plan, and prepares the
# operation in a healthy cluster.  It returns nothing if the operation does not apply now, or else:
#
#   words       the arguments of patroni_ctl
#   host        where to run it, if that matters
#   environment further variables for it
#   is_undisturbed  whether it runs without a power loss or another command
#   lines       about how many lines it prints; a disturbance begins after one of them
#   is_recorded whether the members execute it, and patroni.rolling has its outcome
#   conclude    called with the outcome and the command when the cluster is idle again.  It takes the manual's further
#               steps, updates what is expected of the cluster, and dies if the outcome was not true
#   remedy      called with the output of a refusal.  Returns true if it has removed the cause
package Soak::Life::Operations;

use strict;
use warnings;

use List::Util qw(first max);
use Soak::Host;
use Soak::Life::Cluster;
use Soak::Life::Copies;
use Soak::Life::Damage;
use Soak::Life::Layout;
use Soak::Life::Ledger;
use Soak::Life::Plan;
use Soak::System qw(now run try_run);
use Time::HiRes qw(sleep);

sub pick { my (@arguments) = @_; return Soak::Life::Plan::pick(@arguments); }

sub backup
{
	my ($cluster, $draw) = @_;

	return { words => [ qw(backup now), $draw->{variant} < 0.4 ? '--full' : () ], lines => 2, conclude => sub {
		my (undef, $command) = @_;

		$cluster->{labels}{$_} = 1 for $command->output =~ /^Success: backup (\S+)/m;
	} };
}

sub verify
{
	return { words => [qw(backup verify)], lines => 3, conclude => sub {
		my (undef, $command) = @_;

		die $command->summary . "\n" if $command->output =~ /failed verification/;
	} };
}

sub switchover
{
	my ($cluster, $draw) = @_;
	my $candidate = pick($draw->{target}, $cluster->standbys);

	return { words => [ qw(switchover --force -q --candidate), $candidate->{address} ], lines => 0, conclude => sub {
		my ($outcome) = @_;

		return if $outcome ne 'succeeded' || $cluster->{is_disturbed};
		$cluster->settle;
		die "the switchover succeeded, but $candidate->{name} is not the primary\n" if $cluster->last_primary != $candidate;
	} };
}

sub rotation
{
	my ($cluster, $draw) = @_;
	my $role = pick($draw->{variant}, qw(superuser replication restapi dcs all key));
	my @show = ('show-password', $role =~ /^(?:all|key)$/ ? 'superuser' : $role);
	my @words = ('rotate-password', '--force', $role);
	my $old = $cluster->last_primary->command(@show);

	return { words => \@words, lines => 4, conclude => sub {
		my ($outcome) = @_;

		if ($outcome ne 'succeeded')
		{
			return unless $cluster->{is_disturbed};
			$cluster->await(sub { $cluster->not_running });
			return unless $cluster->command($cluster->last_primary, @words)->succeeded;
		}
		$cluster->await(sub {
			my $new = $cluster->last_primary->command(@show);

			return join ', ', map { "$_->{name} lacks the new password" } grep { ($new eq $old xor $role eq 'key') || $_->command(@show) ne $new } $cluster->serving;
		});
	} };
}

sub join_node
{
	my ($cluster, $host) = @_;
	my $helper = $cluster->last_primary;
	my $file = "$cluster->{directory}/export";
	my @export = ($helper->enter, 'sh', '-c', "umask 077; patroni_ctl -c $Soak::Host::CONFIG node export $host->{address} > $file");
	my ($ok, $output) = try_run(@export);

	if (!$ok)
	{
		$cluster->note("  updating the file of $helper->{name}, because of: $output");
		Soak::Life::Layout::update_file($cluster, $helper);
		run(@export);
	}
	$cluster->note("  $host->{name} joins");
	run($host->enter, 'sh', '-c', "patroni_ctl node join < $file");
	$host->{group} = 0;
	return $host->enable('store@main', 'supervisor@main');
}

# Add the spare host, replace a standby with it, or remove one of four members.
sub node
{
	my ($cluster, $draw) = @_;
	my $new = first { !$_->is_member } $cluster->hosts;
	my $old = $new && $draw->{variant} < 0.3 ? undef : pick($draw->{target}, $cluster->standbys, $cluster->{kept} // ());
	my @words = ('node', !$old ? 'add' : $new ? 'replace' : 'remove', '--force', map { $_->{address} } $old // (), $new // ());
	my $host = pick($draw->{host}, grep { $_ != ($old // 0) } $cluster->serving);

	return { words => \@words, host => $host, lines => 1, conclude => sub {
		my ($outcome) = @_;
		my $is_repeated = $outcome ne 'succeeded' && $cluster->{is_disturbed};

		$outcome = $cluster->command($host, @words)->outcome if $is_repeated;
		if ($outcome eq 'succeeded' && $old)
		{
			# An overlapping "finish" has ended by the time this command is repeated, but is concluded after it.
			die "the standby that was kept for \"upgrade back\" was removed\n"
			  if $old == ($cluster->{kept} // 0) && !($is_repeated && $cluster->{has_finished});
			delete $old->{group};
			$old->replace;
			Soak::Life::Layout::prepare_host($cluster, $old);
		}
		join_node($cluster, $new) if $outcome eq 'succeeded' && $new;

		# A replaced node is listed as "leaving" until its successor has the vote.
		$cluster->await(sub {
			my $list = $cluster->last_primary->command(qw(node list));

			return grep({ $_->is_member xor $list =~ /\Q$_->{address}\E\b/ } $cluster->hosts) ? "the command $outcome, but the nodes are:\n$list" : '';
		});
	} };
}

# From now on, expect the data of that moment and the writes that followed the command.
sub expect_rollback
{
	my ($cluster, $command, $moment) = @_;

	$cluster->settle;
	my @records = @{ $cluster->records };
	my $at = Soak::Life::Ledger::rollback_time($cluster->ids($cluster->last_primary), $command->{began}, @records);
	return push @{ $cluster->{rollbacks} }, { at => $at, to => $moment };
}

# Drop a database while nothing else commits.  Returns a mark just before that.
sub drop_database
{
	my ($cluster) = @_;
	my $primary = $cluster->last_primary;

	$cluster->note('  creating and dropping the database "shop"');
	$cluster->query($primary, $_) for 'DROP DATABASE IF EXISTS shop', 'CREATE DATABASE shop STRATEGY file_copy';
	kill 'STOP', @{ $cluster->{clients} };
	my %mark = (%{ $cluster->mark }, time => $cluster->query($primary, 'SELECT clock_timestamp()'), latest => now());
	$cluster->query($primary, 'DROP DATABASE shop');
	kill 'CONT', @{ $cluster->{clients} };
	return \%mark;
}

sub restore
{
	my ($cluster, $draw) = @_;
	my $kind = pick($draw->{variant}, qw(time time drop name lsn latest));

	# Only a time identifies a moment of an abandoned timeline or of another version.
	my @marks = grep { $kind eq 'time' || $_->{rollbacks} == @{ $cluster->{rollbacks} } && Soak::Life::Cluster::version_of($_->{record}) == $cluster->{version} }
		@{ $cluster->{marks} };
	my $mark = $kind eq 'drop' ? drop_database($cluster) : pick($draw->{target}, @marks);
	my @words = (qw(restore --force), $kind eq 'latest' ? '--latest' : $kind eq 'drop' ? ('--time', $mark->{time}) : ("--$kind", $mark->{$kind}));

	sleep 2;    # for some writes after the target
	return {
		words => \@words, lines => 17, is_recorded => 1,
		remedy => sub { my ($output) = @_; return $output =~ /--discard-old-data/ && push @words, '--discard-old-data'; },
		conclude => sub {
			my ($outcome, $command) = @_;

			return if $outcome ne 'succeeded';
			$cluster->{version} = Soak::Life::Cluster::version_of($mark->{record});
			expect_rollback($cluster, $command, $mark) if $kind ne 'latest';
			$cluster->query($cluster->last_primary, '\connect shop') if $kind eq 'drop';
			$cluster->command($_, qw(discard --force))->outcome for $draw->{coin} < 0.7 ? $cluster->serving : ();
		},
	};
}

sub upgrade
{
	my ($cluster, $draw) = @_;
	my $from = $cluster->{version};
	my $to = first { $_ > $from } @{ $cluster->{versions} };

	return if !$to || $cluster->{upgrade};

	# This is done so late because any clone would end the difference.
	Soak::Life::Layout::make_different($cluster, $cluster->{different} = pick($draw->{coin}, $cluster->standbys)) unless $cluster->{different};
	my $kept = $draw->{variant} < 0.7 ? pick($draw->{target}, $cluster->standbys) : undef;

	return {
		words => [ qw(upgrade --force --timeout 120 --to), $to, $kept ? ('--keep', $kept->{address}) : () ], lines => 11, is_recorded => 1,
		remedy => sub {
			my ($output) = @_;
			my $checksums = $cluster->query($cluster->last_primary, 'SHOW data_checksums');

			return $output =~ /checksum/ && grep { $cluster->command($_, qw(reinit --force --wait --from-leader soak), $_->{address})->succeeded }
				grep { $cluster->query($_, 'SHOW data_checksums') ne $checksums } $cluster->standbys;
		},
		conclude => sub {
			my ($outcome) = @_;

			return if $outcome ne 'succeeded';
			my $stopped = max map { $_->{acknowledged} } grep { Soak::Life::Cluster::version_of($_) == $from } @{ $cluster->records };
			@{$cluster}{qw(version kept upgrade)} = ($to, $kept, { from => $from, moment => Soak::Life::Ledger::moment($stopped) });
		},
	};
}

# Sometimes the configuration has gained a library that the old version lacks.
sub back
{
	my ($cluster, $draw) = @_;
	my $has_library = $draw->{variant} < 0.4;
	my $preload = sub { $cluster->command($cluster->last_primary, qw(edit-config --force -p), "shared_preload_libraries=@_")->succeeded };

	return unless $cluster->{kept};
	my $before = $cluster->query($cluster->last_primary, 'SHOW shared_preload_libraries');
	$preload->("$before,only_$cluster->{version}") if $has_library;
	return { words => [qw(upgrade back --force --timeout 120)], lines => 8, is_recorded => 1, remedy => sub { $has_library }, conclude => sub {
		my ($outcome, $command) = @_;

		$preload->($before) if $has_library;
		return if $outcome ne 'succeeded';
		@{$cluster}{qw(version kept)} = ($cluster->{upgrade}{from}, undef);
		expect_rollback($cluster, $command, $cluster->{upgrade}{moment});
	} };
}

sub finish
{
	my ($cluster, $draw) = @_;
	my @words = qw(upgrade finish --force --timeout 180);

	return unless $cluster->{upgrade};
	return { words => \@words, lines => 2, is_recorded => 1, conclude => sub {
		my ($outcome) = @_;

		$outcome = $cluster->command($cluster->last_primary, @words)->outcome if $outcome ne 'succeeded' && $cluster->{is_disturbed};
		die "the upgrade cannot be finished\n" if $outcome ne 'succeeded';
		delete @{$cluster}{qw(kept upgrade)};
		$cluster->settle;
		for my $host ($cluster->members)
		{
			my $data = $cluster->query($host, 'SHOW data_directory');

			Soak::Life::Layout::update_file($cluster, $host) if $draw->{coin} < 0.7;
			Soak::Life::Layout::drop_other_clusters($cluster, $host);
			die "$data, the data directory of $host->{name}, was removed\n" unless -e $host->path("$data/PG_VERSION");
		}
	} };
}

my %OPERATIONS = (
	backup => \&backup,
	verify => \&verify,
	damage => \&Soak::Life::Damage::damage,
	loss => \&Soak::Life::Damage::loss,
	switchover => \&switchover,
	rotation => \&rotation,
	node => \&node,
	restore => \&restore,
	copy => \&Soak::Life::Copies::copy,
	staging => \&Soak::Life::Copies::staging,
	upgrade => \&upgrade,
	back => \&back,
	finish => \&finish,
	resume => sub { +{ words => ['resume'] } },
	rolling => sub { +{ words => [qw(restart soak --rolling --force)] } },
	reinit => sub { my ($cluster, $draw) = @_; return { words => [ qw(reinit --force soak), pick($draw->{target}, $cluster->standbys)->{address} ] }; },
);

sub prepare
{
	my ($cluster, $draw) = @_;
	my $operation = $OPERATIONS{ $draw->{kind} }->($cluster, $draw) or return;

	return { kind => $draw->{kind}, host => pick($draw->{host}, $cluster->serving), %$operation };
}

1;
