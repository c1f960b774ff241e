#!/bin/bash
# readme_trial.sh: what scripts/check-deb.sh runs on the first of three bare Debians: the
# lines of the README after the one that made the packages.  Then the primary's machine dies.
set -eu
cd /trial
export HOME=/root
trap 'echo "not ok - line $LINENO"; tail -n 30 output; journalctl -n 60 -o cat -u "patroni*"' ERR

soon() {
	for _ in $(seq 120); do
		if "$@" > output 2>&1; then return; fi
		sleep 1
	done
	return 1
}
ctl() { patroni_ctl -c /etc/patroni_bgw/main.yml "$@"; }
has_two_standbys() { [ "$(ctl list | grep -c 'Sync Standby.*running')" = 2 ]; }
# as docs/security.md has it
sql() {
	PGPASSWORD=$(sed -n '/superuser:/,/password/s/.*password: "\(.*\)"/\1/p' /etc/patroni_bgw/main.yml) psql -XAtc "$1" \
		'host=10.0.0.1,10.0.0.2,10.0.0.3 user=postgres target_session_attrs=read-write connect_timeout=2 sslmode=verify-ca sslrootcert=/etc/patroni_bgw/main.crt'
}

for n in 1 2 3; do soon ssh 10.0.0.$n true; done
mkdir build
cp ./*.deb build
sed -n '/^```sh$/,/^```$/p' README.md | grep -v '^```\|make deb$' > commands
bash -ex commands > output 2>&1 < /dev/null
tail -n 20 output
soon has_two_standbys
ctl list
echo 'ok - the lines of the README make a cluster of three'
# its status is that of the health check
curl -sS -H 'Accept: text/html,application/xhtml+xml' http://10.0.0.1:8008/ -o output
grep -qi '<!doctype html' output
ctl check | tee output
[ "$(grep -c 'cannot log in\|would refuse\|certificate' output)" = 0 ]
echo 'ok - which shows its page, and can be checked'

curl -sf http://10.0.0.2:8008/primary -o output || ctl switchover --candidate 10.0.0.2 --force
soon has_two_standbys
[ "$(sql 'SELECT count(*) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) WHERE ssl')" = 2 ]
sql 'CREATE TABLE t AS SELECT 1'
ssh 10.0.0.2 "systemd-run --on-active=1 sh -c 'ip link set eth0 down; pkill -KILL -u postgres'"
has_moved() { sql 'SELECT inet_server_addr()' | grep '[13]$'; }
soon has_moved
soon sql 'INSERT INTO t VALUES (2)'
[ "$(sql 'SELECT count(DISTINCT t) FROM t')" = 2 ]
echo "ok - and survives the primary's machine"
