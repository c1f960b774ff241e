#!/bin/bash
# services: what the packages do with systemd units.  It is in the main package, because a package
# manager removes Patroni before it unpacks the compatibility package.
#
#   check               can Patroni's units run patroni_bgw?  Changes nothing.
#   prepare             the same, and record the units that run
#   apt                 check or prepare for the packages named on standard input
#                       (apt.conf(5), Pre-Install-Pkgs)
#   stop                record and stop Patroni's units
#   resume [UNIT...]    restart the recorded units, and these, with the program that is installed now
#   upgrade             check and replace all running supervisors; their servers keep running
#   remember VERSION    record the version of Patroni that was replaced, unless one is recorded
#   in-use MAJOR        warn if a server of that version has loaded the library
#
# With PATRONI_BGW_SKIP_CHECK=yes, nothing is checked.
set -eu
patroni=/usr/bin/patroni
supervisor=/usr/bin/patroni_supervisor
# One file for each unit, with the output of "systemctl is-enabled".
records=/run/patroni_bgw-swap
# Read by src/config/compat_version.c.
replaced=/etc/patroni_bgw/replaced-patroni
# Further arguments of systemd-run for a check.
check_options=()

fail() {
	printf 'ERROR:  %s\nHINT:  %s\n' "$1" "$2" >&2
	exit 1
}

property() { systemctl show --value -p "$2" "$1"; }
is_ours() { [ $patroni -ef $supervisor ]; }
is_running() { [ "$(property "$1" MainPID)" != 0 ]; }
may_restart() { ! command -v policy-rc.d > /dev/null || policy-rc.d "$1" restart; }

# The link has a suffix after the file was replaced.
runs_supervisor() { [[ $(readlink "/proc/$(property "$1" MainPID)/exe") == "$supervisor"* ]]; }

# units [PATTERN]: Patroni's units that systemd has loaded, and those that match
units() {
	systemctl list-units --all --state=loaded --plain --no-legend patroni.service 'patroni@*.service' "$@" | cut -d ' ' -f 1
}

# check_unit UNIT OPTION: run that check with the unit's arguments, user, directory and environment
check_unit() {
	local words options=("${check_options[@]}") name value output status=0 program=$supervisor

	[ "${PATRONI_BGW_SKIP_CHECK:-}" != yes ] || return 0
	read -ra words <<< "$(property "$1" ExecStart | sed -n 's/.* argv\[\]=\(.*\) ; ignore_errors=.*/\1/p')"
	if [[ ${words[0]:-} != @(patroni|/bin/patroni|"$patroni"|"$supervisor") ]]; then
		echo "WARNING:  $1 is not checked, because its command is not $patroni" >&2
		return 0
	fi
	# The recorded version of Patroni applies only under its name.
	if is_ours && [ "${words[0]}" != $supervisor ]; then program=$patroni; fi
	# a unit that is not in use
	if [[ ${words[1]:-} == /* && ! -e ${words[1]} ]] && ! is_running "$1"; then return 0; fi
	for name in User Group SupplementaryGroups WorkingDirectory Environment; do
		value=$(property "$1" $name)
		[ -z "$value" ] || options+=(-p "$name=${value/#!/-}")
	done
	while read -r value; do
		[ -z "$value" ] || options+=(-p "EnvironmentFile=-${value% (*}")
	done < <(property "$1" EnvironmentFiles)
	echo "Checking the configuration of $1"
	# --pipe would need D-Bus
	output=$(mktemp -p /run)
	value=$(systemd-run --quiet --collect -p Type=oneshot -p TimeoutStartSec=60 -p "StandardOutput=file:$output" "${options[@]}" \
		"$program" "$2" "${words[@]:1}" 2>&1) || status=$?
	if [ -s "$output" ] || [ $status = 0 ]; then cat "$output"; else echo "$value"; fi >&2
	rm "$output"
	return $status
}

# check OPTION MESSAGE UNIT...
check() {
	local unit status=0

	for unit in "${@:3}"; do check_unit "$unit" "$1" || status=1; done
	[ $status = 0 ] || fail "$2; no service was stopped" 'Correct the errors above, or set PATRONI_BGW_SKIP_CHECK=yes.'
}

# If one command installs all packages, Patroni is already removed, and "resume" does the check.
check_migration() {
	if [ ! -e $patroni ] || is_ours; then return; fi
	# shellcheck disable=SC2046 # the names of units have no spaces
	check --check-migration 'patroni_bgw cannot replace Patroni on this node' $(units)
}

supervisor_units() {
	local unit

	for unit in $(units 'patroni_supervisor@*.service'); do
		if [[ $unit == patroni_supervisor@* ]] || runs_supervisor "$unit"; then echo "$unit"; fi
	done
}

# check_downgrade PACKAGE_FILE
check_downgrade() {
	local version installed

	version=$(dpkg-deb --field "$1" Version | sed 's/[-+~].*//')
	installed=$($supervisor --version)
	dpkg --compare-versions "$version" lt "${installed##* }" || return 0
	# shellcheck disable=SC2046 # as above
	check "--check-downgrade=$version" "version $version cannot run this node as it is" $(supervisor_units)
}

remember() {
	if [ -e $replaced ] || [[ ${1:-} != [0-9]* ]]; then return; fi
	install -D -m 644 /dev/stdin $replaced <<< "${1%%[-+~]*}"
}

in_use() {
	grep -qsF "/usr/lib/postgresql/$1/lib/patroni_bgw.so" /proc/[0-9]*/maps || return 0
	printf 'WARNING:  %s\nHINT:  %s\n' "a running PostgreSQL $1 uses patroni_bgw.so, and cannot start again without it" \
		"Unless you are removing that member, run: apt install postgresql-$1-patroni-bgw" >&2
}

record() {
	local unit

	rm -rf $records
	mkdir $records
	for unit in $(units); do
		if is_running "$unit"; then systemctl is-enabled "$unit" > "$records/$unit" || true; fi
	done
}

prepare() {
	local version

	if is_ours; then return; fi
	check_options=(-E PATRONI_BGW_REMOVES_PATRONI=yes)
	check_migration
	if version=$($patroni --version 2> /dev/null); then
		rm -f $replaced
		remember "${version##* }"
	fi
	record
}

apt() {
	local file files

	mapfile -t files
	for file in "${files[@]}"; do
		[[ ${file##*/} == *patroni* ]] || continue
		case $(dpkg-deb --field "$file" Package) in
			patroni-bgw-compat) prepare ;;
			patroni-bgw) check_downgrade "$file" ;;
			patroni)
				# shellcheck disable=SC2046 # as above
				if is_ours; then check --check-rollback 'Patroni cannot replace patroni_bgw on this node' $(units); fi
				;;
		esac
	done
}

stop() {
	local unit

	record
	for unit in $(units); do
		runs_supervisor "$unit" || continue
		echo "Stopping $unit and its PostgreSQL server; if it is the primary, a standby takes over"
		systemctl stop "$unit"
	done
}

resume_unit() {
	local verb=start

	if is_ours; then
		if runs_supervisor "$1"; then return 0; fi
		[ -e "$records/$1" ] || check_unit "$1" --check-migration || return 1
		verb=restart
	fi
	# removing the other package may have disabled it
	if grep -qsx enabled "$records/$1" && ! systemctl --quiet is-enabled "$1"; then systemctl enable "$1" || return 1; fi
	if may_restart "$1"; then
		systemctl $verb "$1"
	else
		echo "WARNING:  policy-rc.d forbids starting services; run \"systemctl restart $1\"" >&2
	fi
}

resume() {
	local unit failed='' stopped=''

	check_options=(-E PATRONI_BGW_REMOVES_PATRONI=yes)
	systemctl daemon-reload
	if [ -e $patroni ]; then
		# Debian's package leaves the instances of patroni@ running when it is removed.
		for unit in $(units); do
			if is_running "$unit"; then set -- "$@" "$unit"; fi
		done
		for unit in $({ printf '%s\n' "$@"; [ ! -d $records ] || ls $records; } | sort -u); do
			resume_unit "$unit" || failed+=" $unit"
		done
	fi
	rm -rf $records
	for unit in $failed; do is_running "$unit" || stopped+=" $unit"; done
	[ -z "$failed" ] || fail "could not start$failed with the new program${stopped:+; not running:$stopped}" \
		'Correct the errors above and run "dpkg --configure -a", or install the previous package again.'
}

replace_supervisor() {
	local pid

	pid=$(property "$1" MainPID)
	# with another mode, systemd would stop the server too
	if [ "$(property "$1" KillMode)" = process ] && [ "$pid" != 0 ] && kill -QUIT "$pid"; then
		for _ in {1..60}; do
			if [ "$(property "$1" MainPID)" != "$pid" ]; then
				systemctl start --no-block "$1"
				return
			fi
			sleep 0.5
		done
	fi
	echo "$1 still runs the old program: see docs/upgrade.md" >&2
}

upgrade() {
	local unit kept=''

	systemctl daemon-reload
	for unit in $(supervisor_units); do
		if ! is_running "$unit" || ! may_restart "$unit"; then continue; fi
		if check_unit "$unit" --check-upgrade; then replace_supervisor "$unit"; else kept+=" $unit"; fi
	done
	[ -z "$kept" ] || fail "the new supervisor would not start, so the old program still runs in$kept" \
		'Correct the errors above, and run "dpkg --configure -a".'
}

[ -d /run/systemd/system ] || [[ ${1:-} == @(remember|in-use) ]] || exit 0
case ${1:-} in
	check) check_migration ;;
	prepare | apt | stop | resume | upgrade | remember) "$@" ;;
	in-use) in_use "$2" ;;
	*) fail "unknown command \"${1:-}\"" "See the beginning of $0." ;;
esac
