#!/bin/sh
# count-tap.sh NAME FILE: print "PASSED FAILED SKIPPED" for the TAP output in FILE.
#
# A skipped test does not count as passed, and a file that skips all its tests
# counts as one skipped test.  For each, "NAME: reason" is appended to FILE.skips.
: > "$2.skips"
awk -v name="$1" -v skips="$2.skips" '
	/^(ok|not ok|1\.\.0) / && match(tolower($0), /# skip[a-z]*:? */) {
		reason = substr($0, RSTART + RLENGTH)
		print name ": " (reason == "" ? "no reason given" : reason) > skips
		skipped++
		next
	}
	/^ok / { passed++ }
	/^not ok / { failed++ }
	END { print passed + 0, failed + 0, skipped + 0 }' "$2"
