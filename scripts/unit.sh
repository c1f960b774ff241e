#!/bin/sh
# unit.sh PROGRAM...: run the unit tests, $UNIT_JOBS (2) at a time, and print what
# failed and one line for each program.  A program that dies counts as one failed
# test in addition to its own results.  $TESTS is the name of the sum.  $UNIT_EMULATOR
# runs programs of another architecture.
passed=0 failed=0
outputs=$(mktemp -d) || exit 1
trap 'rm -rf "$outputs"' EXIT
export ASAN_OPTIONS="${ASAN_OPTIONS:-detect_leaks=1:abort_on_error=0}"
export UBSAN_OPTIONS="${UBSAN_OPTIONS:-print_stacktrace=1}"
# shellcheck disable=SC2016
printf '%s\0' "$@" | CMOCKA_MESSAGE_OUTPUT=TAP xargs -0 -n 1 -P "${UNIT_JOBS:-2}" sh -c '
	mkdir -p "$1/$2"
	$UNIT_EMULATOR "$2" > "$1/$2/output" 2>&1
	echo $? > "$1/$2/status"' sh "$outputs"
for program in "$@"; do
	output=$outputs/$program/output
	status=$(cat "$outputs/$program/status") || status=1
	read -r good bad skipped <<- END
		$("$(dirname "$0")/count-tap.sh" "$program" "$output")
	END
	if [ "$status" -ne 0 ] && [ "$bad" -eq 0 ]; then bad=1; fi
	if [ $((good + bad + skipped)) -eq 0 ]; then bad=1; echo "$program ran no test"; fi
	if [ "$bad" -ne 0 ]; then
		echo "--- $program failed (exit status $status):"
		grep -v '^ok ' "$output" | tail -n 60 | tee -a ${TALLY:+"$TALLY.failures"}
	fi
	sed 's/^/# skipped: /' "$output.skips"
	[ -z "$TALLY" ] || cat "$output.skips" >> "$TALLY.skips"
	echo "$program: $good passed, $bad failed, $skipped skipped"
	passed=$((passed + good))
	failed=$((failed + bad))
done
[ -z "$TALLY" ] || echo "$passed $failed ${TESTS:-unit}${SANITIZE:+ (sanitized)}" >> "$TALLY"
[ $failed -eq 0 ]
