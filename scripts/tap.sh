#!/bin/sh
# tap.sh [TEST[@VERSION]...]: the TAP tests in t/, on the staged server of $PG_CONFIG, or on that
# major version of PostgreSQL.  A file that dies counts as one failed test in addition to its results.
#
# All files share one pool (pool.pl) of at most $TAP_JOBS jobs, three for each processor by default.
# These lines at the top of a test count:
#   # run as root   stays root when we are: it makes network namespaces or mounts
#                   file systems, and starts its servers as the other user itself
#   # run on disk   keeps its data directories on disk, even if /dev/shm has room
#   # run alone     measures milliseconds, so it runs before all others, by itself
#
# shellcheck disable=SC2086 # the names of tests have no spaces
here=$(dirname "$0")
build=${BUILD:-build}
[ $# -gt 0 ] || set -- t/*.pl
files=$(printf '%s\n' "$@" | sed 's/@.*//' | sort -u)
ls $files > /dev/null || exit 1
default=$("${PG_CONFIG:-pg_config}" --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
mkdir "$work/stages" "$work/results"

if grep -q '^use \(TwoReleases\|UpgradeTests\)\b' $files; then
	"$here/old-releases.sh" "$build" || exit 1
fi
if grep -q "store => 'Consul'" $files; then
	"$here/test-store.sh" consul consul
fi
if grep -q "program('weed')" $files; then
	BUILD=$build/s3 "$here/test-store.sh" weed seaweedfs
fi
if grep -q 'next-etcd' $files; then
	"$here/next-etcd.sh" "$build/stores/next-etcd"
fi

# make_stage VERSION: link $work/stages/VERSION to a new stage, unless that server is not available.
make_stage() {
	if [ "$1" = "$default" ]; then
		stage=$("$here/stage.sh") || exit 1
	else
		config=$("$here/build-for.sh" "$1")
		case $? in
			0) stage=$(PG_CONFIG=$config BUILD=$build/$1 "$here/stage.sh") || exit 1 ;;
			3)
				echo "PostgreSQL $1: this server is not available" | tee "$work/results/$1.skips"
				return
				;;
			*) exit 1 ;;
		esac
	fi
	ln -s "$stage" "$work/stages/$1"
	initdb=$(find "$stage/pg" -type f -name initdb)
	cp -p "$initdb" "$initdb.real" && cat test/tools/initdb_once.sh > "$initdb" || exit 1
	if grep -q '^use StoreTests;' $files && [ -d "$build/stores" ]; then
		cp -r "$build/stores/." "$stage/bin/"
	fi
	if grep -q "program('weed')" $files; then
		cp -r "$build/s3/stores/." "$stage/bin/"
	fi
	if [ "$1" -gt "$default" ] && grep -qi 'pgbouncer\|haproxy\|pgbackrest' $files; then
		"$here/newer-programs.sh" "$build/servers/tools/bin" pgbouncer:pgbouncer haproxy:haproxy pgbackrest:pgbackrest
		[ ! -d "$build/servers/tools/bin" ] || cp -a "$build/servers/tools/bin/." "$stage/bin/"
	fi
}

for version in $(printf '%s\n' "$@" | sed "s/^[^@]*\$/@$default/; s/.*@//" | sort -u); do
	make_stage "$version"
done

# A test whose server is not available runs on the default one.
for label in "$@"; do
	case $label in
		*@"$default") echo "${label%@*}" ;;
		*@*) [ -e "$work/stages/${label#*@}" ] && echo "$label" || echo "${label%@*}" ;;
		*) echo "$label" ;;
	esac
done | sort -u > "$work/labels"
if grep -qv @ "$work/labels" && [ ! -e "$work/stages/$default" ]; then
	make_stage "$default"
fi
touch "$work/alone" "$work/together"
while read -r label; do
	case $label in *@*) version=${label#*@} ;; *) version=$default ;; esac
	if grep -q '^# run alone$' "${label%@*}"; then list=alone; else list=together; fi
	printf '%s\t%s\t%s\t%s\t%s\n' "$label" "$here/tap-one.sh" "$(readlink "$work/stages/$version")" \
		"$work/results" "$label" >> "$work/$list"
done < "$work/labels"
stages=$(readlink "$work"/stages/*)

stop() {
	kill $!
	wait
	# a test with the test modules of PostgreSQL 15 catches no signal
	for stage in $stages; do pkill -QUIT -f "^$stage/.*/postgres -D"; done
	echo "stopped; logs are kept in" $stages
	exit 1
}
trap stop INT TERM
"$here/pool.pl" 1 "$work/alone" &
wait $!
"$here/pool.pl" "${TAP_JOBS:-$((3 * $(nproc)))}" "$work/together" &
wait $!

# A file without a result counts as failed.
read -r passed failed <<- END
	$(cat "$work"/results/*.count | awk -v files="$(wc -l < "$work/labels")" \
		'{ passed += $1; failed += $2 } END { print passed + 0, failed + files - NR }')
END
if [ -n "$TALLY" ]; then
	echo "$passed $failed tap" >> "$TALLY"
	cat "$work"/results/*.skips >> "$TALLY.skips"
	cat "$work"/results/*.clusters >> "$TALLY.clusters"
fi
if [ "$failed" -eq 0 ] && [ -z "$PATRONI_TEST_KEEP_LOGS" ]; then
	rm -rf $stages
else
	# once more, for a reader who has only the end of the output
	cat "$work"/results/*.failure | tee -a ${TALLY:+"$TALLY.failures"}
	echo "logs are kept in" $stages
fi
[ "$failed" -eq 0 ]
