# shellcheck shell=bash disable=SC2154
# restore_trial.sh: the part "restore" of scripts/check-deb.sh, which sources this file.
#
# Three hosts are installed by apt from the repository.  The cluster has a failover, loses a table
# and is restored.  Then all hosts are lost, and three new ones restore it from the backup
# repository and a copy of /etc/patroni_bgw.  Whenever it is at rest, "check" must have no warning.
. test/tools/trial_hosts.sh

# As an application, from host $client.
sql() {
	on $client "PGPASSWORD=secret psql -XAtq -v ON_ERROR_STOP=1 'host=10.0.0.1,10.0.0.2,10.0.0.3 dbname=app user=app connect_timeout=10 \
		target_session_attrs=read-write sslmode=verify-full sslrootcert=/etc/patroni_bgw/main.ca.crt'" <<< "$1"
}

leader() { on $client 'patroni_ctl list -f tsv' | sed -n 's/.*10\.0\.0\.\([123]\)\tLeader\t.*/\1/p'; }
has_rows() { on "$1" "runuser -u postgres -- psql -XAt app -c 'SELECT count(*) FROM orders'" | grep -x "$2"; }
has_backup() { on $client "runuser -u postgres -- psql -XAtc 'SELECT count(*) > 0 FROM patroni.backup'" | grep -x t; }

is_healthy() {
	local report
	report=$(on $client 'patroni_ctl check' 2>&1) || true
	echo "$report"
	grep -qx 'Members: 3, problems: 0' <<< "$report" && ! grep -qi warning <<< "$report"
}

at_rest() {
	soon is_healthy
	sed 's/^/# /' "$output"
	echo "ok - check has no warning $1"
}

# New hosts, each with a disk for the DCS, and the commands of docs/install.md.
install_hosts() {
	remove_cgroup "$cgroup"
	for n in 1 2 3; do
		new_host $n
		must mkfs.ext4 -q "$base/$n.disk" 8G
		power_on $n
	done
	for n in 1 2 3; do
		soon on $n 'systemctl is-active multi-user.target'
		must on $n "$(install_commands)" < /dev/null
	done
	echo 'ok - apt installs three new hosts from the repository'
}

# set_up N PATTERN: with the copy of the first host's files that match
set_up() {
	find "$base/etc-copy" -maxdepth 1 -type f -name "$2" -exec cp {} "$base/$1/etc/patroni_bgw" \;
	must on "$1" 'patroni_ctl setup --force'
}

# restore OPTIONS ROWS
restore() {
	must on $client "patroni_ctl restore $1" <<< y
	sed 's/^/# /' "$output"
	must sql 'INSERT INTO orders VALUES (0)'
	for n in 1 2 3; do soon has_rows $n $(($2 + 1)); done
	echo "ok - after \"restore $1\", all members have the table, and it takes writes"
}

client=1
mkdir "$base/backup"
install_hosts
must on 1 'chown postgres: /mnt/backup'
must on 1 'patroni_ctl setup --secure --scope demo --members 10.0.0.1,10.0.0.2,10.0.0.3 --memory 1GB --dcs-dir /mnt/dcs/etcd \
	--backup-repository /mnt/backup --force'
sed 's/^/# /' "$output"
cp -r "$base/1/etc/patroni_bgw" "$base/etc-copy"
for n in 2 3; do set_up $n 'main.*'; done
soon has_backup
at_rest 'after setup'

old=$(leader)
must on "$old" "runuser -u postgres -- psql -X -c \"CREATE USER app PASSWORD 'secret'\" -c 'CREATE DATABASE app OWNER app'"
soon sql 'SELECT'
must sql 'CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id'
client=$((old % 3 + 1))
remove_cgroup "$cgroup/$old"
soon sql 'SELECT'
must sql 'INSERT INTO orders SELECT generate_series(1001, 2000)'
echo "ok - the cluster survives the loss of the primary's host"
power_on "$old"
soon has_rows "$old" 2000
at_rest 'after the failover'

# a restore needs a target that is a second after the end of a backup
sleep 1
target=$(sql 'SELECT now()')
must sql 'DROP TABLE orders'
restore "--time '$target'" 2000
at_rest 'after the restore'

must sql 'INSERT INTO orders SELECT generate_series(2002, 3000)'
segment=$(on "$(leader)" "runuser -u postgres -- psql -XAtc 'SELECT pg_walfile_name(pg_switch_wal())'")
is_archived() { find "$base/backup" -name "$segment-*" ! -name '*.tmp' | grep .; }
soon is_archived

install_hosts
for n in 1 2 3; do set_up $n '*'; done
has_two_standbys() { [ "$(on $client 'patroni_ctl list' | grep -c 'Standby.*\(running\|streaming\)')" = 2 ]; }
soon has_two_standbys
restore --latest 3000
at_rest 'on the new hosts'
restore "--time '$target'" 2000
at_rest 'after a restore to the first target on the new hosts'
