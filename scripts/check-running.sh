#!/bin/sh
# check-running.sh: fail if a server of this host runs a release of patroni_bgw that this one cannot
# replace while it runs.  "make install" and the packages call it before they change anything.
#
# The file of a loaded library may have been replaced, so the mapping is read (map_files in proc(5)).
# A library that cannot be read is accepted; the worker then makes the same test.
set -e
[ "${1:-}" != abort-upgrade ] || exit 0

for maps in $(grep -ls '/patroni_bgw\.so\( (deleted)\)\?$' /proc/[0-9]*/maps || true); do
	process=$(dirname "$maps")
	# a container has its own installation
	# shellcheck disable=SC3013 # dash has -ef
	[ "$process/root" -ef / ] || continue
	# OUTCOME_RECORD_NAME is new in 1.8
	grep -s '/patroni_bgw\.so' "$maps" | awk -v files="$process/map_files/" '!seen[$5]++ { print files $1 }' |
		xargs -r grep -sLF 'patroni outcome record' | grep -q . || continue
	cat >&2 <<- END
		ERROR:  process $(basename "$process") has loaded a release of patroni_bgw before 1.8
		DETAIL:  A running node can be upgraded only from the previous release.  Nothing was changed.
		HINT:  Upgrade to 1.8 and run "patroni_ctl restart --rolling", or stop the cluster first.
	END
	exit 1
done
