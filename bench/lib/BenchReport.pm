# BenchReport: results as JSON, as Markdown and, by BenchPlot, as a picture.
# Whatever is printed comes from the JSON; nobody edits numbers by hand.

package BenchReport;

use strict;
use warnings;
use utf8;

use BenchPlot;
use BenchPools;
use BenchStatistics;
use File::Basename qw(dirname);
use File::Path qw(make_path);
use JSON::PP ();
use List::Util qw(max);
use POSIX ();
use Time::HiRes qw(usleep);

my $json = JSON::PP->new->canonical->pretty;

sub read_text
{
	my ($path) = @_;

	open(my $file, '<:utf8', $path) or return;
	local $/;
	return scalar <$file>;
}

sub write_text
{
	my ($path, $text) = @_;

	make_path(dirname($path));
	open(my $file, '>:utf8', "$path.new") or die "could not write $path: $!\n";
	print $file $text;
	close $file or die "could not write $path: $!\n";
	rename "$path.new", $path or die "could not write $path: $!\n";
}

# What bench/many_clusters.sh has written; undef if it was never run.
sub load_many_clusters
{
	my ($path) = @_;
	my $text = read_text($path);

	return defined $text ? $json->decode($text) : undef;
}

sub load
{
	my ($path, $is_wanted) = @_;
	my $text = $is_wanted ? read_text($path) : undef;

	return defined $text ? $json->decode($text) : { products => {} };
}

# With the summary of each list of values beside it.
sub save
{
	my ($results, $path) = @_;

	for my $product (values %{ $results->{products} })
	{
		for my $slot (values %{ $product->{scenarios} // {} })
		{
			$slot->{summary}{$_} = BenchStatistics::summary(@{ $slot->{values}{$_} }) for keys %{ $slot->{values} // {} };
		}
	}
	write_text($path, $json->encode($results));
}

# How much of the processors others use, before we begin, in percent.
sub busy_percent
{
	my @before = split / +/, (split /\n/, read_text('/proc/stat'))[0];

	usleep(2_000_000);
	my @after = split / +/, (split /\n/, read_text('/proc/stat'))[0];
	my @spent = map { $after[$_] - $before[$_] } 1 .. 8;
	my $sum = 0;

	$sum += $_ for @spent;
	return 100 * ($sum - $spent[3] - $spent[4]) / $sum;
}

sub describe_machine
{
	my ($results, $option) = @_;
	my ($model) = (read_text('/proc/cpuinfo') // '') =~ /^model name\s*: (.*)/m;
	my ($kb) = read_text('/proc/meminfo') =~ /^MemTotal: +(\d+)/m;
	my ($postgres) = `"\$PG_BINDIR/postgres" --version` =~ /([\d.]+)/;
	my ($etcd) = `etcd --version` =~ /etcd Version: ([\d.]+)/;
	my ($version) = `"\$PATRONI_SUPERVISOR" --version` =~ /([\d.]+)/;

	die "the results are of version $results->{version}; measure again without --keep\n" if ($results->{version} //= $version) ne $version;
	$results->{note} = $option->{note} if defined $option->{note};
	$results->{packages}{$_} = BenchPools::package_version($_) // '(not installed)' for BenchPools::packages(), 'haproxy';
	$results->{machine} = {
		processors => POSIX::sysconf(84) + 0,		# _SC_NPROCESSORS_ONLN
		model => $model // 'unknown',
		memory_gb => int($kb / 1024 / 1024 + 0.5),
		kernel => (POSIX::uname())[2],
		postgresql => $postgres // '',
		etcd => $etcd // '',
		date => POSIX::strftime('%Y-%m-%d', gmtime),
	};
	$results->{conditions} = { map { $_ => $option->{$_} } qw(runs peer_runs other_runs rounds load fsync disk namespaces freeze_s outage_s idle_s) };
}

# --- tables ---

my %metric_title = (
	rewound_ms => 'until the former primary streams, with `pg_rewind`',
	rewound_mb => '… MB that it received',
	rejoined_ms => 'until the former primary streams, if it had not diverged',
	rejoined_mb => '… MB that it received',
	phase_handover_ms => 'from the request until the leader lock is released',
	phase_election_ms => '… without a leader',
	phase_promotion_ms => '… until the promotion is complete',
	refused_after_ms => 'refused after',
	back_after_ms => 'back after the store\'s return',
	agent_cpu_percent => 'CPU of an agent and its sessions, % of a core',
	node_cpu_percent => 'CPU of a node with its server, % of a core',
	agent_pss_mb => 'memory of an agent and its sessions (PSS), MB',
	requests_per_minute => 'DCS requests per minute and node',
	rate => 'requests/s',
	rate_of_patroni => '… Patroni',
	p99_ms => '99th percentile',
	p99_of_patroni_ms => '… Patroni',
	cpu_per_request => 'processor time a request, us',
	cpu_per_request_of_patroni => '… Patroni',
	tps_both => 'transactions/s with the fence and patroni.wal_send_wait',
	tps_with => '… with the fence alone',
	tps_without => '… of plain streaming replication',
	ratio => 'ratio of the fence alone to plain replication',
	ratio_both => 'ratio of both to plain replication',
	reads_warm => 'transactions/s with the warm-up',
	reads_cold => '… without',
	switchover_warm_ms => 'from the request to the new primary, with the warm-up',
	switchover_cold_ms => '… without',
);
my @metric_order = qw(rewound_ms rewound_mb rejoined_ms rejoined_mb phase_handover_ms phase_election_ms phase_promotion_ms
  refused_after_ms back_after_ms agent_cpu_percent node_cpu_percent agent_pss_mb requests_per_minute
  rate rate_of_patroni p99_ms p99_of_patroni_ms cpu_per_request cpu_per_request_of_patroni tps_both tps_with tps_without ratio ratio_both
  reads_warm reads_cold switchover_warm_ms switchover_cold_ms);

sub number
{
	my ($value, $metric) = @_;

	if ($metric =~ /_ms$/)
	{
		return $value < 9.95 ? sprintf('%.1f ms', $value) : $value < 9950 ? sprintf('%.0f ms', $value)
		  : sprintf('%.1f s', $value / 1000);
	}
	return sprintf('%.4f', $value) if $metric =~ /^ratio/;
	return $value == int($value) || $value >= 100 ? sprintf('%.0f', $value) : sprintf('%.2f', $value);
}

# The median, and the range if there is one.
sub figure
{
	my ($summary, $metric) = @_;
	my $s = $summary->{$metric} or return '–';
	my ($median, $min, $max) = map { number($s->{$_}, $metric) } qw(median min max);

	return $min eq $max ? $median : "$median ($min to $max)";
}

sub row { my (@cells) = @_; return '| ' . join(' | ', @cells) . " |\n"; }

# What the clients saw of one scenario, and its other metrics.
sub scenario_tables
{
	my ($results, $scenario) = @_;
	my ($outages, $others, $remarks) = ('', '', '');

	for my $product (grep { $results->{products}{$_} } @{ $results->{product_order} })
	{
		my $slot = $results->{products}{$product}{scenarios}{$scenario} or next;
		my $s = $slot->{summary} // {};
		my $busy = sprintf '%.0f %%', $slot->{busy_percent};

		$outages .= row($product, figure($s, 'gap_ms'),
			(map { $s->{$_} ? number($s->{$_}{median}, $_) : '–' } qw(gap_haproxy_ms gap_pgbouncer_ms)),
			max(map { $s->{$_}{max} } grep { /^lost/ } keys %$s),
			join(' / ', map { $s->{$_}{max} } sort grep { /^errors/ } keys %$s), $s->{gap_ms}{runs}, $busy)
		  if $s->{gap_ms};
		$others .= row($product, $metric_title{$_}, figure($s, $_), $s->{$_}{runs}, $busy) for grep { $s->{$_} } @metric_order;
		$remarks .= "- $product is left out: it $slot->{left_out}.\n" if $slot->{left_out};
		$remarks .= "- A run of $product failed: $_\n" for @{ $slot->{failures} // [] };
	}
	$outages &&= "| product | outage | through HAProxy | through PgBouncer | lost | errors | runs | other load |\n|---|"
	  . '--:|' x 7 . "\n$outages";
	$others &&= "| product | | result | runs | other load |\n|---|---|--:|--:|--:|\n$others";
	return join "\n", grep { $_ } $outages, $others, $remarks;
}

# What the pools saw in all scenarios: a row for each product and route.
sub pool_table
{
	my ($results) = @_;
	my ($rows, $remarks) = ('', '');

	for my $scenario (grep { /^pool-/ } @{ $results->{order} })
	{
		my $title = $results->{scenarios}{$scenario};

		for my $product (grep { $results->{products}{$_} } @{ $results->{product_order} })
		{
			my $slot = $results->{products}{$product}{scenarios}{$scenario} or next;
			my $s = $slot->{summary} // {};

			for my $route (grep { $s->{"${_}_ms"} } qw(local pair list))
			{
				my $slowest = $s->{"${route}_ms"};

				$rows .= row($title, $product, $route, sprintf('**%.2f** (%.2f–%.2f)', map { $_ / 1000 } @$slowest{qw(median min max)}),
					(map { sprintf '%.2f', $s->{"${route}_${_}_ms"}{median} / 1000 } qw(psycopg jdbc pgx)), $s->{lost}{max}, $slowest->{runs});
				$title = '';
			}
			$remarks .= "\nA run of $product.$scenario failed: $_\n" for @{ $slot->{failures} // [] };
		}
	}
	return $rows && "| event | cluster | route | slowest pool | psycopg | JDBC | pgx | lost | runs |\n|---|---|---|" . '--:|' x 6 . "\n$rows$remarks";
}

sub tables
{
	my ($results, $heading) = @_;
	my $text = '';

	for my $scenario (grep { $results->{scenarios}{$_} && !/^pool-/ } @{ $results->{order} })
	{
		my $tables = scenario_tables($results, $scenario) or next;

		$text .= "\n" . ($heading // '#') . " $scenario: $results->{scenarios}{$scenario}\n\n$tables";
	}
	return $text;
}

# What bench/many_clusters.sh has measured: a list, or undef.
sub many_clusters
{
	my ($list) = @_;
	my ($costs, $delays, %late) = ('', '');
	my $whole = sub { (my $n = sprintf('%.0f', $_[0])) =~ s/(?<=\d)(?=(\d{3})+$)/,/g; $n };

	return '' unless $list && @$list;
	for my $run (@$list)
	{
		my ($etcd, $known, $led) = @$run{qw(etcd key_gone_ms led_again_ms)};
		my $who = $whole->($run->{clusters}) . " | $run->{ttl_s} s | " . ($run->{writes_per_s} || '–');
		my $asked = $etcd->{requests_per_s};

		$costs .= sprintf("| %s | %.1f | %.1f | %.1f | %.2f | %.1f | %d MB | %s | %.1f | %.1f s |\n", $who, $etcd->{all_requests_per_s},
			$asked->{LeaseKeepAlive} // 0, ($asked->{Txn} // 0) + ($asked->{Range} // 0), 60 * $etcd->{all_requests_per_s} / $run->{members},
			$etcd->{cpu_percent}, $etcd->{rss_mb}, $whole->($etcd->{sockets}), $run->{homes_cpu_percent}, $run->{started_s});
		$delays .= sprintf("| %s | %s | %d | %s | %d | %.0f / %.0f ms |\n", $who, join(' | ', map { number($known->{$_}, 'x_ms') } qw(min median p99 max)),
			$known->{n}, join(' | ', map { number($led->{$_}, 'x_ms') } qw(min median p99 max)), $led->{n},
			@{ $etcd->{lease_ends_late_ms} }{qw(alone loaded)});
	}
	my $first = $list->[0];
	my ($busiest) = sort { $b <=> $a } map { $_->{others_busy_percent} } @$list;
	my $note = $busiest > 15 ? sprintf(' Other work used up to %.0f %% of the processors meanwhile.', $busiest) : '';

	$note .= " $first->{note}" if $first->{note};	# what has changed since
	return <<"END_OF_TEXT";

## Many idle clusters on one etcd

Clusters of three members, with nothing to do, on one etcd $first->{etcd}{version} with its default settings, its data ${\($first->{etcd}{data} eq 'disk'
	? 'on a disk' : 'in memory')},
all on the same $first->{processors} processors. Engine, driver and HTTP are ours, twice for each member as in a node (worker and
supervisor); the servers are missing. `loop_wait` is 10 s with `ttl` 30 s, and half of `ttl` otherwise. Measured
for $first->{idle_s} s, half a `ttl` after all have started.$note

| clusters | ttl | writes/s of others | requests/s | renewals | transactions | a minute and member | etcd, % of a core | etcd's memory | sockets of etcd | all members, % of a core | all started within |
|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
$costs
Each leader renews its session every `loop_wait`, or a third of `ttl` if that is less, and writes the key `renewal` in a transaction. Standbys renew at two thirds of that rate.
The other requests ask for etcd's status and members, every ten `ttl`. etcd needs two to three sockets for each process, so check its limit of open files.

Then leaders fall silent, as when their hosts lose power. How long after the end of the lease, that is `ttl` after its last renewal was
sent, do the watches of the others know that the key has gone, and when does another member hold the lease?

| clusters | ttl | writes/s of others | a watcher knows: min | median | p99 | max | watchers | one leads again: min | median | p99 | max | takeovers | etcd itself, at most: alone / with all |
|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|
$delays
etcd checks for expired leases every half second. The last column shows that delay alone, for a key with a lease of 2 s that is polled every 5 ms:
the median of five, before the clusters start and while they run. Only the delay beyond it is caused by patroni_bgw.
END_OF_TEXT
}

# What bench/bench.pl has measured and, if there is any, what bench/many_clusters.sh has.
sub write_report
{
	my ($results, $directory, $many_clusters) = @_;
	my ($machine, $conditions, $packages) = @$results{qw(machine conditions packages)};
	my $load = $conditions->{load} eq 'full' ? '`pgbench -N -c 4` as fast as it can'
	  : $conditions->{load} ? "`pgbench -N -c 4 -R $conditions->{load}`" : 'nothing';
	my $products = join '', map {
		my $entry = $results->{products}{$_};
		!$entry ? '' : $entry->{left_out} ? "| $_ | left out: $entry->{left_out} | | |\n"
		  : $entry->{version} ? "| $_ | $entry->{version} | " . ($entry->{is_secure} ? 'synchronous, TLS' : 'asynchronous') . " | $entry->{settings} |\n" : '';
	} @{ $results->{product_order} };

	my $text = <<"END_OF_TEXT";
# Benchmarks

`make bench` writes this page from `bench/results/benchmarks.json`. All figures are for patroni_bgw $results->{version}.

An **outage** is the longest time between two acknowledged writes. A figure is the median, with the range in parentheses.
**Lost** is the largest number of acknowledged writes that were missing after a run.
A run fails, and is reported here, if its event did not happen, for example if a switchover ends with another primary than the candidate.

## Conditions

All nodes, proxies and clients share one machine without network delay: $machine->{processors} CPUs ($machine->{model}), $machine->{memory_gb} GB, Linux $machine->{kernel},
PostgreSQL $machine->{postgresql}, etcd $machine->{etcd} and HAProxy $packages->{haproxy}. No product has a watchdog device.
${\($results->{note} ? "\n$results->{note}\n" : '')}
| cluster | product | replication | settings |
|---|---|---|---|
$products
## What applications see

Outages in seconds:

${\pool_table($results)}
Each host is a systemd in its own namespaces, with its files in memory. The pools are Debian's psycopg $packages->{'python3-psycopg'},
pgjdbc $packages->{'libpostgresql-jdbc-java'} with HikariCP $packages->{'libhikaricp-java'}, and pgx $packages->{'golang-github-jackc-pgx-v4-dev'}.
They use SCRAM, `verify-full`, and the strings and settings that `patroni_ctl dsn --driver` prints. Everything else, including the pool size, is the default.
In each pool, one thread inserts a row and pauses ${\BenchPools::PAUSE_MS} ms, also after an error. There is no other database load.
All pools of a cluster observe the same event, and compete for the CPUs while they reconnect.

| Route | Configuration |
|---|---|
| local | HAProxy on the application's host, from `proxy add --local`, and no timeout in any driver. Patroni has the `haproxy.cfg` of its own package, which checks every 3 s. |
| pair | Two HAProxy hosts from `proxy add --virtual-ip`. |
| list | No proxy; the string lists all members. The lost host is the first of them, which is the worst case. JDBC notices it only after twice its `socketTimeout`. psycopg is Debian 13's, because 3.1.7 cannot connect until that host returns. |

A connection that is waiting for a response when the active proxy is lost needs its own timeout; with these short statements, that is rare.
A lost host sends no reset. A partitioned primary cannot reach the other nodes, but clients and proxies still reach it.
The consumer is `pg_recvlogical`, connected directly; a stalled one is suspended before the switchover.

## The server's part

Here the client is built to add no delay. It uses libpq without TLS, lists all members, writes a row every 5 ms, and reconnects at once.
It waits 1 s for a response and 400 ms for a connection (300 and 100 ms where the host dies). The load beside it is $load, from 1 s before the event.
The database has `pgbench` scale 4 and 64 MB of `shared_buffers`, with `fsync` ${\($conditions->{fsync} ? 'on' : 'off')} and all data ${\($conditions->{disk} ? 'on one disk' : 'in memory')}.
Each cluster has three members, ${\($conditions->{namespaces} ? 'in separate' : 'without')} network namespaces, and one etcd server unless its settings say otherwise.

The **floor** is PostgreSQL without a manager. Its switchover is a checkpoint, `pg_ctl stop -m fast` (which polls every 100 ms), `pg_promote()`, and a new `primary_conninfo` for the other standby.
After a kill, it promotes the standby with the most WAL as soon as both streams have ended.

The CPUs are saturated during an outage, mostly by the backends of reconnecting clients. The DCS, the proxies and the restart of the former primary share them, which they would not on separate hosts.
The floor has none of these three. patroni_bgw may [raise its CPU priority](../reference/heartbeats.md#cpu-priority), as under its systemd units.
Its [switch to a new WAL segment](../reference/switchover.md) delays commits once before the outage of a switchover, which is not included.

HAProxy checks `/primary` every second, and PgBouncer pools transactions. patroni_bgw notifies both of a new primary. Patroni cannot, so its PgBouncer has an HAProxy behind it that checks every 100 ms.
An idle cluster is watched for $conditions->{idle_s} s, without proxies.

**Errors** is the most that a client saw in a run: direct / through HAProxy / through PgBouncer.
**Other load** is the share of the CPUs that other work used just before the cluster was created.

![The range and median of the outages, on a logarithmic scale](benchmarks.svg)
${\tables($results, '###')}${\many_clusters($many_clusters)}
## Running the benchmarks

As root, `make bench` installs the packages that it needs and writes this page, in about an hour. `make bench-quick` prints a sample in a few minutes.
`make bench-all` takes hours, and also measures the following, which these options of `bench/bench.pl` select:

| Subject | Options |
|---|---|
| pg_auto_failover and repmgr, with default and with short timeouts. Install `pg-auto-failover-cli`, `postgresql-15-auto-failover` and `postgresql-15-repmgr` first. | `--products auto_failover,auto_failover-fast,repmgr,repmgr-fast` |
| Patroni with the same client; a lost host; an idle member without heartbeats | `--products ours-setup,patroni,ours-30` |
| Scale 100, 20,000 tables, 2 GB of `shared_buffers` and 800 idle sessions, without proxies. The walsenders are stopped 20 ms before a kill, so that the former primary must be rewound. | `--products ours-large,floor-large,patroni-large` |
| Asynchronous replication with short timeouts; frozen processes ($conditions->{freeze_s} s) and a DCS outage ($conditions->{outage_s} s) | `--products ours,patroni-20` |
| Throughput with the write fence and `patroni.wal_send_wait` | `--scenarios fence` |
| The REST API under load | `--scenarios rest` |
| The warm-up before a switchover | `--scenarios warmup` |

`make bench-many` measures up to 1,000 idle clusters on one etcd, and `make bench-stores` compares the kinds of DCS.
END_OF_TEXT

	write_text("$directory/benchmarks.md", $text);
	write_text("$directory/benchmarks.svg", BenchPlot::svg($results));
}

1;
