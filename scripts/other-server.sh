#!/bin/sh
# other-server.sh VERSION: build the modules for another major version of
# PostgreSQL, check their symbols and settings, and run pg_regress on it, with the
# programs that are built already: one supervisor serves all versions.  Where that
# server cannot be had it says so and does nothing.
here=$(dirname "$0")
version=$1 programs=${BUILD:-build}
case $("${PG_CONFIG:-pg_config}" --version) in
	"PostgreSQL $version"*)
		echo "PostgreSQL $version is the default one"
		exit 0
		;;
esac
PG_CONFIG=$("$here/build-for.sh" "$version")
case $? in
	0) ;;
	3)
		echo "nothing is tried on PostgreSQL $version"
		[ -z "$TALLY" ] || echo "PostgreSQL $version: this server is not available" >> "$TALLY.skips"
		exit 0
		;;
	*) exit 1 ;;
esac
BUILD=$programs/$version
export PG_CONFIG BUILD
results=$(mktemp) || exit 1
trap 'rm -f "$results" "$results".*' EXIT

sum=$TALLY TALLY=$results
export TALLY
status=0
"$here/tally.sh" symbols test/check_symbols.sh "$BUILD/patroni_worker.so" "$BUILD/patroni_bgw.so" || status=1
# are all of its settings accepted, and within its bounds?
TESTS=settings "$here/unit.sh" "$programs/test/config/test_parameters" || status=1
"$here/regress.sh" || status=1
if [ -n "$sum" ]; then
	sed "s/\$/ on PostgreSQL $version/" "$results" >> "$sum"
	sed "s/\$/ (on PostgreSQL $version)/" "$results.skips" >> "$sum.skips"
	[ ! -e "$results.failures" ] || sed "1s/^/on PostgreSQL $version: /" "$results.failures" >> "$sum.failures"
fi
exit $status
