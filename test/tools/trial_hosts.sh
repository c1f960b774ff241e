# shellcheck shell=bash disable=SC2154
# trial_hosts.sh: functions for the parts of scripts/check-deb.sh that control three hosts from outside.
#
# With DEB_CHECK_KEEP=yes, the hosts keep running after a failure until this script is interrupted.
output=$base/output

# on N COMMAND: as root on that host
on() {
	local pid
	read -r pid < "$cgroup/$1/init.scope/cgroup.procs" || return
	timeout 900 nsenter --target "$pid" --all --root --wd env -i HOME=/root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin \
		DEBIAN_FRONTEND=noninteractive bash -ec "$2"
}

give_up() {
	echo "not ok - $1"
	tail -n 60 "$output"
	for n in 1 2 3; do
		echo "--- host $n"
		on $n 'journalctl -n 40 -o cat -u "patroni*"' || true
	done
	while [ -n "${DEB_CHECK_KEEP:-}" ]; do sleep 1; done
	exit 1
}

must() { "$@" > "$output" 2>&1 || give_up "$*"; }

soon() {
	local deadline=$((SECONDS + 300))
	until "$@" > "$output" 2>&1; do
		[ $SECONDS -lt $deadline ] || give_up "not in time: $*"
		sleep 3
	done
}

install_commands() { sed -n '/^## Debian packages/,/^## /s/^    //p' docs/install.md; }
