#!/bin/sh
# check.sh [all]: install what is missing, build, run the tests of "make check", and
# with "all" the remaining ones.  The last line is "N passed, N failed, N skipped".
# A part that dies without a result of its own counts as one failed test.  If $CI is
# set, so does each skipped test that t/expected-skips.txt does not list.
#
# The tests on real servers wait most of their time.  The parts that only compute run
# beside them at idle priority, and are printed at the end.
here=$(dirname "$0")
make=${MAKE:-make}
build=${BUILD:-build}
all=${1:-}
"$here/install-deps.sh" "test${all:+-all}" || exit 1
quick=$("$here/tap-list.sh" quick | xargs) && long=$("$here/tap-list.sh" long | xargs) && [ -n "$quick" ] || exit 1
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
run "$here/tally.sh" build "$make" --no-print-directory -s -j"$(nproc)" all "$build/patroni_replay" "$build/store_contract"
(
	trap stop INT TERM HUP
	tally=$tally.beside idle=$here/idle.sh
	: > "$tally"
	part unit-programs -s -j"$(nproc)"
	touch "$results/unit-programs"
	part headers
	part sim-patches
	part sim-regressions -s -j"$(nproc)"
	[ -n "$all" ] || exit 0
	part test-programs -s -j"$(nproc)"
	touch "$results/test-programs"
	part clang -j"$(nproc)"
	part lint
	part sim-digests -j"$(nproc)"
	part sim-check -j"$(nproc)"
) > "$results/beside" &
beside=$!

# wait_for_part NAME: until that part has run beside the others
wait_for_part() {
	while [ ! -e "$results/$1" ] && kill -0 "$beside"; do sleep 1; done
}

part layering
part released
part pure
part symbols
part regress
part tap PROVE_TESTS="$quick"
wait_for_part unit-programs
part unit
if [ -n "$all" ]; then
	part store
	part tap PROVE_TESTS="$long"
	wait_for_part test-programs
	part sanitize
	part other-servers -k
fi

title 'beside these'
wait "$beside" || echo '0 1 beside' >> "$tally"
beside=''
cat "$results/beside"
cat "$tally.beside" >> "$tally"
cat "$tally.beside.skips" >> "$tally.skips" 2> /dev/null

if [ -n "${CI:-}" ]; then
	echo "0 $(grep -cvxF -f t/expected-skips.txt "$tally.skips") unexpected skips" >> "$tally"
fi

title summary
sed 's/^/   retried: /' "$tally.retries" 2> /dev/null
# where somebody looks who has only the end of the output
cat "$tally.failures" 2> /dev/null
sort "$tally.skips" | uniq -c | sed 's/^ *\([0-9]*\) /   \1 skipped: /'
awk -v skipped="$(wc -l < "$tally.skips")" '{ p += $1; f += $2; n = $1 " passed, " $2 " failed"; $1 = $2 = ""; print " " $0 ": " n }
	END { printf "%d passed, %d failed, %d skipped\n", p, f, skipped; exit (f > 0 || p == 0) }' "$tally"
