#!/bin/sh
# tally-lines.sh NAME COMMAND...: like tally.sh, for a command that prints "N passed, N failed,
# N skipped" as check.sh does.  Its output is indented.  A command that fails without reporting a
# failed test counts as one.
name=$1
shift
output=$(mktemp) || exit 1
trap 'rm -f "$output" "$output.status"' EXIT
{
	"$@" 2>&1
	echo $? > "$output.status"
} | tee "$output" | sed -u 's/^/  | /'
read -r passed failed <<- END
	$(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed, [0-9]* skipped$/\1 \2/p' "$output" | tail -n 1)
END
passed=${passed:-0} failed=${failed:-0}
if [ "$failed" -eq 0 ] && { [ "$passed" -eq 0 ] || [ "$(cat "$output.status")" != 0 ]; }; then failed=1; fi
if [ -n "$TALLY" ]; then
	echo "$passed $failed $name" >> "$TALLY"
	[ "$failed" -eq 0 ] || tail -n 60 "$output" | sed 's/^/  | /' >> "$TALLY.failures"
fi
[ "$failed" -eq 0 ]
