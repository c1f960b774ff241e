#!/bin/sh
# repeat.sh RUN [COUNT [LOAD]]: run one TAP test COUNT (20) times, several at once, beside LOAD
# busy processes (one for each processor).  Fails if any run fails, and then keeps the logs.
# It also fails if nothing ran, or not on the requested server.
here=$(dirname "$0")
count=${2:-20} load=${3:-$(nproc)} busy=
if [ -z "$1" ] || ! [ "$count" -gt 0 ] || ! [ "$load" -ge 0 ]; then
	echo "usage: make repeat TEST=t/021_switchover.pl[@17] [COUNT=20] [LOAD=2]" >&2
	exit 2
fi
results=$(mktemp -d) || exit 1
trap 'rm -r "$results"; [ -z "$busy" ] || kill $busy' EXIT
for _ in $(seq "$load"); do
	# A session has a share of CPU time of its own.  The loop ends with this script, even if that is killed.
	setsid sh -c "while kill -0 $$; do :; done" 2> /dev/null &
	busy="$busy $!"
done
# shellcheck disable=SC2046 # the names of tests have no spaces
TALLY=$results/tally "$here/tap.sh" $(seq -f "$1+REPETITION=%g" "$count") || exit
if grep -q '^0 ' "$results/tally" || grep -q '^PostgreSQL ' "$results/tally.skips"; then
	echo "$1 could not be run on this machine" >&2
	exit 1
fi
