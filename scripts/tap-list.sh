#!/bin/sh
# tap-list.sh quick|all: print the TAP tests of "make check", which the table in t/README.md names,
# or those of "make check-all", as TEST@VERSION for each version of PostgreSQL in t/plan.txt.
# Fails unless both files list each test exactly once.

# column FIELDS: the files in those columns of the table
column() {
	grep '^|' t/README.md | cut -d '|' -f "$1" | grep -o '[0-9]\{3\}_[a-z0-9_]*' | sed 's,.*,t/&.pl,' | sort
}

# lists_all FILE TESTS
lists_all() {
	wrong=$({ printf '%s\n' "$2" t/*.pl | sort | uniq -u; echo "$2" | sort | uniq -d; })
	[ -z "$wrong" ] || printf '%s must list each test exactly once:\n%s\n' "$1" "$wrong" >&2
	[ -z "$wrong" ]
}

lists_all t/README.md "$(column 3,4)" || exit 1
lists_all t/plan.txt "$(awk '/^[0-9]/ { print "t/" $1 ".pl" }' t/plan.txt)" || exit 1
case $1 in
	quick) column 3 ;;
	all)
		awk '/^[0-9]/ {
			n = split($2, versions, ",")
			for (i = 1; i <= n; i++) print "t/" $1 ".pl" (versions[i] == "default" ? "" : "@" versions[i])
		}' t/plan.txt
		;;
	*)
		echo "usage: $0 quick|all" >&2
		exit 2
		;;
esac
