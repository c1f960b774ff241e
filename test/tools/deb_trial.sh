#!/bin/bash
# deb_trial.sh: what scripts/check-deb.sh runs on a bare Debian.  The commands are
# those of docs/install.md; an editor that nobody sits at fills in the passwords.
set -eu
cd /trial
export DEBIAN_FRONTEND=noninteractive SYSTEMD_PAGER=cat SUDO_EDITOR=/trial/editor
packages=$(ls postgresql-*-patroni-bgw_*.deb)
major=$(echo "$packages" | sed -n 's/^postgresql-\([0-9]*\)-.*/\1/p' | sort -n | tail -n 1)
failed=0

ok() {
	if [ "$1" -eq 0 ]; then echo "ok - $2"; else echo "not ok - $2"; failed=$((failed + 1)); fi
}

# follow HEADING [USER]: carry out the commands below a heading of the page
follow() {
	local command

	awk -v heading="$1" '/^#/ { inside = $0 ~ "^#+ " heading } inside && /^    (echo|sudo|sudoedit|journalctl|psql|curl) / { sub(/^ +/, ""); print }' install.md > commands
	[ -s commands ] || { ok 1 "there are commands below \"$1\""; return; }
	while read -r command <&3; do
		echo "\$ $command"
		runuser -l "${2:-root}" -c "cd /trial && export SUDO_EDITOR=$SUDO_EDITOR DEBIAN_FRONTEND=noninteractive && $command" > output 2>&1 < /dev/null
		status=$?
		tail -n 15 output
		ok $status "$command"
	done 3< commands
}

# wait_for SECONDS COMMAND
wait_for() {
	local tries=$1

	shift
	until "$@" > /dev/null 2>&1; do
		[ $((tries -= 1)) -gt 0 ] || return 1
		sleep 1
	done
}

files() {
	find / -xdev \( -path /trial -o -path /tmp -o -path /var/tmp -o -path /var/log -o -path /var/cache -o -path /var/lib/apt -o -path /var/lib/dpkg \
		-o -path /var/lib/systemd -o -path /var/lib/etcd -o -path /root -o -path '/etc/*-' \) -prune -o -print | LC_ALL=C sort
}

sql() {
	sudo -iu postgres psql -p 5432 -XAtc "$1"
}

leads() {
	[ "$(sql 'SELECT is_open FROM patroni.lease')" = t ]
}

cat > editor <<'END'
#!/bin/sh
sed -i 's/CHANGE_ME_/secret-/' "$1"
END
chmod 755 editor . && chmod 644 install.md
set +e

# One machine is database server and etcd cluster at once.
apt-get -q install etcd-server > output 2>&1 || tail output
ip address add 10.0.0.1/24 dev lo
ip address add 10.0.0.11/24 dev lo
printf 'ETCD_LISTEN_CLIENT_URLS=http://10.0.0.11:2379\nETCD_ADVERTISE_CLIENT_URLS=http://10.0.0.11:2379\n' >> /etc/default/etcd

# What our packages depend on may stay.
others=$(apt-get -s install ./*.deb pgbackrest | sed -n 's/^Inst \([^ ]*\) .*/\1/p' | grep -v patroni-bgw)
apt-get -q install $others > output 2>&1 || tail output
files > before

follow 'Debian packages'

# A changed index is refused.
cp -r /srv/patroni-bgw changed
sed -i 's/^Origin: .*/Origin: other/' changed/dists/*/InRelease
sed 's,/srv/patroni-bgw,/trial/changed,' /etc/apt/sources.list.d/patroni-bgw.list > changed.list
! apt-get update --no-list-cleanup -o Dir::Etc::SourceList=/trial/changed.list -o Dir::Etc::SourceParts=- > output 2>&1 && grep 'not signed' output
ok $? 'apt verifies the signature of the repository'

systemctl enable --now etcd
ok $? 'etcd runs'
follow '1. Configure'
follow '2. Start'
wait_for 60 leads
ok $? 'the server is the primary'
follow '3. Verify' postgres
man_pages=$(dpkg -L patroni-bgw | grep -c /man1/)
ok $((3 - man_pages)) 'there are manual pages'

# Debian's own cluster beside it.
pg_conftool "$major" main set port 5433
pg_ctlcluster "$major" main start
pg_lsclusters
[ "$(pg_lsclusters -h | awk '{ print $2, $3, $4 }')" = 'main 5433 online' ]
ok $? 'pg_lsclusters shows the packaged cluster'
pg_ctlcluster "$major" main stop
leads
ok $? 'pg_ctlcluster stops that one alone'

# An upgrade.
unit=patroni_supervisor@main
sql 'CREATE TABLE t AS SELECT 1 AS i'
started=$(sql 'SELECT pg_postmaster_start_time()')
ok $? "the server began at $started"
supervisor=$(systemctl show -P MainPID $unit)
apt-get -q install ./upgrade/*.deb > output 2>&1
ok $? 'the packages are upgraded'
tail -n 5 output
is_new() { [ "$(systemctl show -P MainPID $unit)" != "$supervisor" ] && systemctl is-active $unit; }
wait_for 60 is_new
ok $? 'a new supervisor runs'
[ "$(sql 'SELECT pg_postmaster_start_time()')" = "$started" ]
ok $? 'the server went on'
sleep 15
sql 'INSERT INTO t VALUES (2)'
ok $? 'and is the primary still, after its lease would have ended'

# Removed while it runs, and back.
apt-get -q remove patroni-bgw > output 2>&1
ok $? 'the packages are removed'
grep "^Stopping $unit" output
ok $? 'which says that it stops the server'
! pgrep ^postgres > /dev/null && ! pgrep ^patroni > /dev/null
ok $? 'which is stopped'
apt-get -q install ./upgrade/*.deb > output 2>&1
systemctl start $unit
wait_for 60 leads
ok $? 'installed again, it goes on with its data'
[ "$(sql 'SELECT count(*) FROM t')" = 2 ]
ok $? 'all of it'

# The short way of the README, with a store of its own.
systemctl stop $unit
printf 'robin\n10.0.0.1\n\n\ny\n' | patroni_ctl setup /etc/patroni_bgw/own.yml
ok $? 'patroni_ctl setup starts another cluster'
wait_for 60 leads
ok $? 'which takes writes'
patroni_ctl -c /etc/patroni_bgw/own.yml check > output
cat output
grep -q 'no standby' output && ! grep -q 'cannot log in\|would refuse' output
ok $? 'and can be checked'
systemctl disable --now patroni_supervisor@own
rm /etc/patroni_bgw/own.* /etc/patroni_bgw/own-node.pem

follow 'Uninstalling'
files > after
# nor does it count that Debian's own cluster was disabled
diff before after | grep '^[<>]' | grep -v -e ' /var/lib/postgresql' -e ' /var/lib/patroni_bgw' -e ' /etc/patroni_bgw$' -e ' /etc/patroni_bgw/main.yml$' \
	-e ' /etc/patroni_bgw/main.backup$' -e ' /etc/apt/.*/patroni-bgw' -e '[SK]01postgresql$' -e '/postgresql.service$' > traces
cat traces
[ ! -s traces ]
ok $? 'nothing is left but data and configuration'

echo "$failed failed"
[ $failed -eq 0 ]
