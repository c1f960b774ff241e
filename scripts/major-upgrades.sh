#!/bin/sh
# major-upgrades.sh FROM-TO...: upgrade a cluster from one major release of
# PostgreSQL to another by hand and with "patroni_ctl upgrade".  Some tests run for the
# first or the last pair only, unless PATRONI_TEST_LONG is set.  UPGRADE_TESTS selects others.
# Where one of the two servers cannot be had it says so and does nothing.
here=$(dirname "$0")
programs=${BUILD:-build} status=0

for pair in "$@"; do
	from=${pair%-*} to=${pair#*-}
	old=$("$here/build-for.sh" "$from") && new=$("$here/build-for.sh" "$to")
	case $? in
		0) ;;
		3)
			echo "nothing is upgraded from PostgreSQL $from to $to"
			[ -z "$TALLY" ] || echo "upgrade from PostgreSQL $from to $to: a server is not available" >> "$TALLY.skips"
			continue
			;;
		*) exit 1 ;;
	esac
	tests=t/184_major_upgrade.pl
	if [ -n "$PATRONI_TEST_LONG" ]; then
		tests="$tests $(echo t/58[0124]_*.pl)"
	elif [ "$pair" = "$1" ]; then
		tests="$tests t/581_upgrade_page.pl"
	else
		tests="$tests t/580_upgrade_command.pl t/582_upgrade_faults.pl"
	fi
	next=$(PG_CONFIG="$new" BUILD="$programs/$to" "$here/stage.sh") || exit 1
	# shellcheck disable=SC2086 # the names of tests have no spaces
	TAP_TIMEOUT=${TAP_TIMEOUT:-1800} NEXT_BINDIR=$(. "$next/env" && echo "$PG_BINDIR") \
		PG_CONFIG="$old" BUILD="$programs/$from" \
		"$here/tap.sh" ${UPGRADE_TESTS:-$tests} || status=1
	rm -rf "$next"
done
exit $status
