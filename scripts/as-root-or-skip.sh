#!/bin/sh
# as-root-or-skip.sh NAME COMMAND...: like tally.sh, for a check that creates network namespaces.
# Where that is not possible, the check is recorded as skipped.
if [ "$(id -u)" -eq 0 ] && unshare --net true 2> /dev/null; then
	exec "$(dirname "$0")/tally.sh" "$@"
fi
echo "$1: needs root and network namespaces" | tee -a ${TALLY:+"$TALLY.skips"}
