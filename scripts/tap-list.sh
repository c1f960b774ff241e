#!/bin/sh
# tap-list.sh quick|long: print the TAP tests of "make check", or those that
# "make check-all" adds.  They are the two columns of the table in t/README.md.
# Fails unless that table lists each file in t/ exactly once.

# column FIELDS: the files in those columns of the table
column() {
	grep '^|' t/README.md | cut -d '|' -f "$1" | grep -o '[0-9]\{3\}_[a-z0-9_]*' | sed 's,.*,t/&.pl,' | sort
}

listed=$(column 3,4)
wrong=$({ printf '%s\n' "$listed" t/*.pl | sort | uniq -u; echo "$listed" | uniq -d; })
if [ -n "$wrong" ]; then
	printf 't/README.md must list each test exactly once:\n%s\n' "$wrong" >&2
	exit 1
fi
case $1 in
	quick) column 3 ;;
	long) column 4 ;;
	*)
		echo "usage: $0 quick|long" >&2
		exit 2
		;;
esac
