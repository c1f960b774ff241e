#!/bin/sh
# release-results.sh: the results of the parts of "make check-release", in $BUILD/release-results.
#
#   commit                    print the commit of the work tree, followed by "+" if it has changes
#   record PART COMMIT TALLY  store a part's result, from the files TALLY and TALLY.skips
#   forget PART               remove a part's result
#   missing PART...           print the parts that have not passed on the present commit
#   table PART...             print the results; fails unless each part has passed, on any commit
results=${BUILD:-build}/release-results

# An unpacked archive has no history, and its results count until they are removed.
commit() {
	head=$(git rev-parse --short=12 HEAD 2> /dev/null) || head=unknown
	[ -z "$(git status --porcelain 2> /dev/null)" ] || head=$head+
	echo "$head"
}

# Sets $at, $result and the counts.
read_result() {
	at=- passed=0 failed=0 skipped=0 result='not run'
	[ -s "$results/$1" ] || return 0
	read -r at passed failed skipped < "$results/$1"
	if [ "$failed" -gt 0 ]; then
		result=failed
	elif [ "$passed" -eq 0 ] && [ "$skipped" -gt 0 ]; then
		result='could not run'
	elif [ "$passed" -eq 0 ]; then
		result='ran no test'
	elif [ "$skipped" -gt 0 ]; then
		result=incomplete
	else
		result=passed
	fi
}

# A result for uncommitted changes says nothing about the present ones.
is_current() {
	[ "$at" = "${present%+}" ] && [ "$at" = "$present" ]
}

record() {
	mkdir -p "$results" || exit 1
	grep -vxF -f t/expected-skips.txt "$3.skips" | sort -u > "$results/$1.skips"
	awk -v commit="$2" -v skipped="$(wc -l < "$results/$1.skips")" \
		'{ passed += $1; failed += $2 } END { print commit, passed + 0, failed + 0, skipped }' "$3" > "$results/$1"
}

table() {
	status=0 format='%-20s %-14s %7s %7s  %s\n'
	# shellcheck disable=SC2059 # the format is a constant
	printf "$format" part commit passed failed result
	for part in "$@"; do
		read_result "$part"
		[ "$result" = passed ] || status=1
		[ "$at" = - ] || is_current || result="$result, not on the present commit"
		# shellcheck disable=SC2059
		printf "$format" "$part" "$at" "$passed" "$failed" "$result"
		[ "$skipped" -eq 0 ] || sed 's/^/    skipped: /' "$results/$part.skips"
	done
	return $status
}

command=${1:-}
[ $# -eq 0 ] || shift
present=$(commit)
case $command in
	commit) echo "$present" ;;
	record) record "$@" ;;
	forget) rm -f "$results/$1" "$results/$1.skips" ;;
	missing)
		for part in "$@"; do
			read_result "$part"
			{ [ "$result" = passed ] && is_current; } || echo "$part"
		done
		;;
	table) table "$@" ;;
	*)
		echo "usage: $0 commit | record PART COMMIT TALLY | forget PART | missing PART... | table PART..." >&2
		exit 2
		;;
esac
