# shellcheck shell=bash disable=SC2154,SC2016
# swap_trial.sh: the part "swap" of scripts/check-deb.sh, which sources this file.
#
# apt changes a cluster of Debian's Patroni to patroni_bgw and back, while a client writes.  All files
# come from pg_createconfig_patroni.  Host 1 has an instance of patroni@, etcd and the client; host 2
# has the packaged patroni.service; host 3 has its own unit, which names the DCS in a variable.
. test/tools/trial_hosts.sh
scope=$major-swap
units=('' "patroni@$scope" patroni patroni)
library=postgresql-$major-patroni-bgw

ctl() { on 1 "patronictl -c /etc/patroni/$scope.yml $1"; }
sql_on() { on "$1" 'runuser -u postgres -- psql -XAtq -p 5432 -v ON_ERROR_STOP=1' <<< "$2"; }
answers() { [ "$(sql_on "$1" "$2")" = "$3" ]; }
primary() { for n in 1 2 3; do if answers $n 'SELECT pg_is_in_recovery()' f 2> /dev/null; then echo $n; fi; done; }
has_standbys() { answers "$(primary)" "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'" 2; }
main_pid() { on "$1" "systemctl show -P MainPID ${units[$1]}"; }
runs() { on "$1" "readlink /proc/$(main_pid "$1")/exe | grep -x '$2' && systemctl is-enabled ${units[$1]}"; }
printed() { grep -q "$1" "$output" || give_up "the output has \"$1\""; }
has_more_commits() { [ "$(wc -l < "$base/1/root/acknowledged")" -gt "$1" ]; }
is_cached() { on "$1" "$2 /var/lib/postgresql/$major/swap/patroni.dynamic.json"; }
checksums() { sha256sum "$base"/[123]/etc/patroni/*.yml "$base/3/etc/systemd/system/patroni.service" | grep -v dcs.yml; }

settle() {
	soon has_standbys
	soon has_more_commits "$(wc -l < "$base/1/root/acknowledged")"
}

# is_refused N PACKAGE REASON
is_refused() {
	local pid
	pid=$(main_pid "$1")
	must on "$1" "! apt install $2"
	printed "$3"
	must test "$(main_pid "$1")" = "$pid"
	echo "ok - $2 is refused, and the service keeps running: $3"
}

# swap_all PACKAGE PROGRAM: the primary last
swap_all() {
	local last host
	last=$(primary)
	for host in $(seq 3 | grep -v "$last") "$last"; do
		must on "$host" "apt install $1"
		soon runs "$host" "$2"
		settle
		echo "ok - host $host runs $1"
	done
}

for n in 1 2 3; do
	new_host $n
	power_on $n
done
for n in 1 2 3; do soon on $n 'systemctl is-active multi-user.target'; done
for n in 1 2 3; do
	must on $n "$(install_commands | grep -v 'apt install')
		systemctl stop postgresql@$major-main
		pg_dropcluster $major main
		printf 'etcd3:\n  host: 10.0.0.1:2379\n' > /etc/patroni/dcs.yml
		sed -i 's/loop_wait: 10/loop_wait: 2/; s/^#\(.*all  *all  *@NETWORK@\)/\1/' /etc/patroni/config.yml.in
		pg_createconfig_patroni --hostip=10.0.0.$n --network=10.0.0.0/24 $major swap"
done
must on 1 'printf "ETCD_%s_CLIENT_URLS=http://10.0.0.1:2379\n" LISTEN ADVERTISE >> /etc/default/etcd; systemctl start etcd'
must on 2 "mv /etc/patroni/$scope.yml /etc/patroni/config.yml"
must on 3 "mv /etc/patroni/$scope.yml /etc/patroni/patroni.yml
	sed -i '/^etcd3:/,+1d' /etc/patroni/patroni.yml
	printf 'PATRONI_ETCD3_HOST=10.0.0.1:2379\nPATRONI_RESTAPI_ALLOWLIST=10.0.0.0/24\n' > /etc/patroni_env.conf
	sed 's/config.yml/patroni.yml/' /lib/systemd/system/patroni.service > /etc/systemd/system/patroni.service
	systemctl reenable patroni"
for n in 1 2 3; do
	must on $n "systemctl enable --now ${units[$n]}"
	soon sql_on $n SELECT
done
must sql_on 1 "CREATE USER app PASSWORD 'secret'; CREATE TABLE commits (id serial); ALTER TABLE commits OWNER TO app"
cat > "$base/1/root/writer" <<'END'
while sleep 0.5; do
	echo 'INSERT INTO commits DEFAULT VALUES RETURNING id \watch 0.02' |
		psql -XAtq 'host=10.0.0.1,10.0.0.2,10.0.0.3 port=5432 dbname=postgres user=app password=secret target_session_attrs=read-write'
done >> /root/acknowledged
END
must on 1 'touch /root/acknowledged; systemd-run -u writer sh /root/writer'
settle
files=$(checksums)
echo "ok - Debian's Patroni runs a cluster of three"

must on 2 'apt install patroni-bgw'
printed 'until restapi.authentication'
echo 'ok - the first package names the setting that the REST API needs'
is_refused 2 patroni-bgw-compat 'patroni_bgw.so is not installed'
for n in 2 3; do must on $n "apt install $library"; done
printed 'Checking the configuration of patroni.service'
! grep -q 'error\|restapi' "$output" || give_up "the check uses the unit's variables"
must ctl 'pause --wait'
soon is_cached 3 'grep pause'
is_refused 3 patroni-bgw-compat 'maintenance mode'
must ctl 'resume --wait'
for n in 1 2 3; do soon is_cached $n '! grep pause'; done

# Host 1 gets all packages at once.
swap_all "$library patroni-bgw-compat" /usr/bin/patroni_supervisor
for n in 1 2 3; do
	must on $n "systemctl show ${units[$n]}"
	for setting in LimitNICE=35 OOMScoreAdjust=-900 OOMPolicy=continue; do printed "^$setting"; done
done
echo 'ok - each kind of unit has the priority and OOM settings'
must on 2 'apt purge patroni; systemctl is-enabled patroni'
echo "ok - the unit stays enabled when Patroni's package is purged"

started=$(sql_on 3 'SELECT pg_postmaster_start_time()')
must on 3 'apt install --reinstall patroni-bgw patroni-bgw-compat'
soon runs 3 /usr/bin/patroni_supervisor
must answers 3 'SELECT pg_postmaster_start_time()' "$started"
echo 'ok - an upgrade replaces the supervisor, and the server keeps running'

must on 1 "systemctl stop ${units[1]}; pg_dropcluster $major swap; systemctl start ${units[1]}"
settle
echo "ok - the replica method of Debian's file creates a standby"

must ctl 'edit-config --force --set heartbeat_timeout=10s'
soon is_cached 1 'grep heartbeat_timeout'
is_refused 1 patroni 'Patroni ignores heartbeats'
must ctl 'edit-config --force --set heartbeat_timeout=null'
for n in 1 2 3; do soon is_cached $n '! grep heartbeat_timeout'; done

swap_all patroni '/usr/bin/python3.*'
must on 2 "apt purge patroni-bgw-compat patroni-bgw $library; systemctl is-enabled patroni; systemctl is-active patroni"
must test "$(checksums)" = "$files"
echo 'ok - no configuration file has changed'

must on 1 'systemctl stop writer'
grep . "$base/1/root/acknowledged" | sort > "$base/acknowledged"
has_all_commits() { ! sql_on "$1" 'TABLE commits' | sort | comm -13 - "$base/acknowledged" | grep .; }
for n in 1 2 3; do soon has_all_commits $n; done
echo "ok - each member has all $(wc -l < "$base/acknowledged") acknowledged commits"
