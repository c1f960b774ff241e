#!/bin/bash
# Stands in for initdb in the TAP tests (scripts/tap.sh), and runs it only once for each set of
# options: later tests get a copy of that data directory.
#
# Copies have the same system identifier, so only the first initdb of a test is served this way.
# $TEST_INITDB_ONCE is a path that records it.  A test about initdb itself deletes that variable.
run_initdb() { (exec -a "$0" "$0.real" "$@"); }

options=() target='' previous=''
for word in "$@"; do
	case $previous:$word in
		-D:*) target=$word ;;
		*:--pgdata=*) target=${word#*=} ;;
		*:--pwfile=/proc/self/fd/*) options+=("$(cat "${word#*=}")") ;;
		*:-X* | *:--waldir* | *:--pwfile*) TEST_INITDB_ONCE= ;;
		*) options+=("$word") ;;
	esac
	previous=$word
done
if [ -z "$TEST_INITDB_ONCE" ] || [ -z "$target" ] || [ -n "$(ls -A "$target" 2> /dev/null)" ] ||
	! mkdir "$TEST_INITDB_ONCE" 2> /dev/null; then
	exec -a "$0" "$0.real" "$@"
fi

template=${TEST_INITDB_ONCE%/*}/template.$(printf '%s\n' "${options[@]}" "$LANG" "${!LC_@}" "$LC_ALL" "$TZ" | md5sum | cut -c -32)
if [ -d "$template" ]; then
	mkdir -p "$target" && exec cp -rT --preserve=mode "$template" "$target"
fi
run_initdb "$@" || exit
# of two tests that do this at once, the first wins
cp -rT --preserve=mode "$target" "$TEST_INITDB_ONCE" && mv -T "$TEST_INITDB_ONCE" "$template" 2> /dev/null
mkdir -p "$TEST_INITDB_ONCE"
