#!/bin/sh
# lint.sh [FILE...]: check the given files, or all of them.
#
#   C       clang-format and clang-tidy, unless scripts/unformatted.txt lists the file
#   shell   shellcheck, unless scripts/unlinted.txt lists the file
#   Perl    perlcritic at its default severity, unless scripts/unlinted.txt lists the file
#
# The listed files are older than these rules.  Do not add to the lists.
server=$("${PG_CONFIG:-pg_config}" --includedir-server)
flags="-std=gnu11 -D_GNU_SOURCE -Isrc -Itest $(${PKG_CONFIG:-pkg-config} --cflags jansson yaml-0.1 libcurl libevent openssl libpq)"
results=$(mktemp -d) || exit 1
trap 'rm -rf "$results"' EXIT

check_c() {
	# postgres.h comes first where it is used, and its own code is not ours to judge
	extra=
	if grep -q '^#include "postgres\.h"' "$1"; then extra="-isystem $server"; fi
	case $1 in src/backend/*.h | src/worker/*.h) extra="-isystem $server -include postgres.h" ;; esac
	if ! ${CLANG_FORMAT:-clang-format} --dry-run -Werror "$1"; then
		echo "HINT: Run \"clang-format -i $1\"."
		return 1
	fi
	# shellcheck disable=SC2086 # both are lists of options
	${CLANG_TIDY:-clang-tidy} --quiet "$1" -- -xc $flags $extra
}

check_shell() {
	${SHELLCHECK:-shellcheck} --norc --external-sources "$1"
}

check_perl() {
	${PERLCRITIC:-perlcritic} --noprofile --quiet --verbose 8 "$1"
}

# Print "c", "shell" or "perl", or nothing for any other file.
language_of() {
	case $1 in
		*.[ch]) echo c ;;
		*.sh | *.bash) echo shell ;;
		*.pl | *.pm | *.t) echo perl ;;
		*) sed -n '1s,^#!.*[/ ]\(ba\)\?sh\b.*,shell,p; 1s,^#!.*[/ ]perl\b.*,perl,p; q' "$1" ;;
	esac
}

# check_file FILE: print "passed", or what is wrong followed by "failed", or nothing if it is exempt.
check_file() {
	if [ ! -f "$1" ]; then
		printf '%s: no such file\nfailed\n' "$1"
		return
	fi
	language=$(language_of "$1")
	if [ -z "$language" ] || grep -qxF "$1" scripts/unformatted.txt scripts/unlinted.txt; then
		return
	elif problems=$("check_$language" "$1" 2>&1); then
		echo passed
	else
		printf '%s\n%s: does not pass the style checks\nfailed\n' "$problems" "$1"
	fi
}

# shellcheck disable=SC2046 # no file name in the tree has a space
[ $# -gt 0 ] || set -- $(find .ci bench examples scripts src t test ./*.c -type f | LC_ALL=C sort)

# One job for each processor checks every Nth file.
jobs=$(nproc)
for job in $(seq "$jobs"); do
	printf '%s\n' "$@" | sed -n "s,^\./,,; $job~${jobs}p" | while read -r file; do
		check_file "$file" < /dev/null
	done > "$results/$job" &
done
wait
grep -hvx 'passed\|failed' "$results"/*
passed=$(cat "$results"/* | grep -cx passed)
failed=$(cat "$results"/* | grep -cx failed)
[ -z "$TALLY" ] || echo "$passed $failed lint" >> "$TALLY"
echo "lint: $passed passed, $failed failed"
[ "$failed" -eq 0 ]
