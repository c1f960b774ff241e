#!/bin/sh
# check.sh: install what is missing, build, run every test, sum up.  The last
# line is "N passed, N failed, N skipped".  A part that dies without a result of
# its own counts as one failed test.
#
# The tests on real servers wait most of their time.  What only computes runs
# beside them, while a processor is free, and is printed when both are over.
here=$(dirname "$0")
make=${MAKE:-make}
"$here/install-deps.sh" test || exit 1
results=$(mktemp -d) || exit 1
tally=$results/tally
beside='' idle=''

# Who ends us ends all that we have started.
stop() {
	trap '' INT TERM HUP
	[ -z "$beside" ] || kill "$beside"
	# has it begun its session yet?
	until [ -z "$!" ] || kill -INT "-$!" || ! kill "$!"; do sleep 0.1; done
	wait
	# what a shell has started in the background does not hear the first signal
	[ -z "$!" ] || kill -TERM "-$!"
	exit 1
} 2> /dev/null
trap 'rm -rf "$results"' EXIT
trap stop INT TERM HUP

began=$(date +%s)

# which part takes long, where somebody looks for it
title() {
	echo "=== $1 (after $(($(date +%s) - began)) s)"
}

# Run a command in a session of its own, so that one signal reaches all of it.
run() {
	TALLY=$tally env --default-signal=INT setsid "$@" 2>&1 &
	wait "$!"
}

part() {
	before=$(wc -l < "$tally")
	title "$1"
	if ! run $idle "$make" --no-print-directory "$@" &&
		! tail -n +$((before + 1)) "$tally" | awk '$2 > 0 { f = 1 } END { exit !f }'; then
		echo "0 1 $1" >> "$tally"
	fi
}

: > "$tally"
: > "$tally.skips"
title build
run "$here/tally.sh" build "$make" --no-print-directory -s -j"$(nproc)" all "${BUILD:-build}/patroni_sim"
(
	trap stop INT TERM HUP
	tally=$tally.beside idle=$here/idle.sh
	: > "$tally"
	part test-programs -s -j"$(nproc)"
	touch "$results/built"
	part clang -j"$(nproc)"
	part headers
	part lint
	part sim-patches
	part sim-digests -j"$(nproc)"
	part sim-regressions -j"$(nproc)"
	part sim-check -j"$(nproc)"
) > "$results/beside" &
beside=$!
part layering
part released
part pure
part symbols
part store
part regress
part tap
while [ ! -e "$results/built" ] && kill -0 "$beside"; do sleep 1; done
part unit -j"$(nproc)"
part sanitize -j"$(nproc)"
part other-servers -k

title 'beside these'
wait "$beside" || echo '0 1 beside' >> "$tally"
beside=''
cat "$results/beside"
cat "$tally.beside" >> "$tally"
cat "$tally.beside.skips" >> "$tally.skips" 2> /dev/null

title summary
# where somebody looks who has only the end of the output
cat "$tally.failures" 2> /dev/null
sort "$tally.skips" | uniq -c | sed 's/^ *\([0-9]*\) /   \1 skipped: /'
awk -v skipped="$(wc -l < "$tally.skips")" '{ p += $1; f += $2; n = $1 " passed, " $2 " failed"; $1 = $2 = ""; print " " $0 ": " n }
	END { printf "%d passed, %d failed, %d skipped\n", p, f, skipped; exit (f > 0 || p == 0) }' "$tally"
