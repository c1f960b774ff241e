#!/bin/sh
# tap.sh [TEST[@VERSION[-VERSION]][+VARIANT]...]...: the TAP tests in t/, on the staged server of
# $PG_CONFIG or on that version of PostgreSQL (t/README.md).  A file that dies counts as one failed
# test in addition to its results.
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
files=$(printf '%s\n' "$@" | sed 's/[@+].*//' | sort -u)
ls $files > /dev/null || exit 1
default=$("${PG_CONFIG:-pg_config}" --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
mkdir "$work/stages" "$work/results"

if grep -q '^use \(TwoReleases\|UpgradeTests\)\b' $files; then
	"$here/old-releases.sh" "$build" || exit 1
fi
if grep -q "store => 'Consul'" $files || echo "$*" | grep -q 'STORE=Consul' || echo "$*" | grep -q KIND=consul; then
	"$here/test-store.sh" consul consul
fi
if echo "$*" | grep -q 'STORE=Kubernetes'; then
	"$here/test-store.sh" kube-apiserver kubernetes-server
fi
if grep -q "program('weed')" $files; then
	BUILD=$build/s3 "$here/test-store.sh" weed seaweedfs
fi
if grep -q 'next-etcd' $files; then
	"$here/next-etcd.sh" "$build/stores/next-etcd"
fi

# make_stage NAME VERSION: link $work/stages/NAME to a new stage, and set $stage.  Fails if that
# server is not available.
make_stage() {
	[ ! -e "$work/results/$2.skips" ] || return 1
	if [ "$2" = "$default" ]; then
		stage=$("$here/stage.sh") || exit 1
	else
		config=$("$here/build-for.sh" "$2")
		case $? in
			0) stage=$(PG_CONFIG=$config BUILD=$build/$2 "$here/stage.sh") || exit 1 ;;
			3)
				echo "PostgreSQL $2: this server is not available" | tee "$work/results/$2.skips"
				return 1
				;;
			*) exit 1 ;;
		esac
	fi
	ln -s "$stage" "$work/stages/$1"
}

# add_newer_programs VERSION: give $stage the proxies and the pgBackRest that know that version.
add_newer_programs() {
	if [ "${1%%.*}" -gt "$default" ] && grep -qi 'pgbouncer\|haproxy\|pgbackrest\|^use MajorUpgrade' $files; then
		"$here/newer-programs.sh" "$build/servers/tools/bin" pgbouncer:pgbouncer haproxy:haproxy pgbackrest:pgbackrest
		[ ! -d "$build/servers/tools/bin" ] || cp -a "$build/servers/tools/bin/." "$stage/bin/"
	fi
	return 0
}

# need_stage VERSION: create the stage in which tests of that version run, unless it exists.
need_stage() {
	[ ! -e "$work/stages/$1" ] || return 0
	make_stage "$1" "$1" || return 1
	initdb=$(find "$stage/pg" -type f -name initdb)
	cp -p "$initdb" "$initdb.real" && cat test/tools/initdb_once.sh > "$initdb" || exit 1
	if grep -q '^use Life::Table;\|^use StoreTests;' $files && [ -d "$build/stores" ]; then
		cp -r "$build/stores/." "$stage/bin/"
	fi
	if grep -q "program('weed')" $files; then
		cp -r "$build/s3/stores/." "$stage/bin/"
	fi
	if [ "$1" = "$default" ] && grep -q 'patroni-4' $files; then
		"$here/newer-programs.sh" "$build/servers/patroni-4" patroni
		[ ! -d "$build/servers/patroni-4" ] || cp -r "$build/servers/patroni-4/root/usr/lib/python3/dist-packages" "$stage/patroni-4"
	fi
	add_newer_programs "$1"
}

# Without its server a test runs on the default one, and an upgrade is left out.
touch "$work/alone" "$work/together" "$work/labels"
for label in "$@"; do
	test=${label%%[@+]*} plain=${label%%+*} next=
	case $plain in *@*) version=${plain#*@} ;; *) version=$default ;; esac
	if [ "$version" != "${version#*-}" ]; then
		next=$work/stages/next-${version#*-}
		if [ ! -e "$next" ]; then
			make_stage "${next##*/}" "${version#*-}" || continue
			add_newer_programs "${version#*-}"
		fi
		version=${version%-*}
		need_stage "$version" || continue
	elif [ "$version" = "$default" ] || ! need_stage "$version"; then
		version=$default label=$test${label#"$plain"}
		need_stage "$default"
	fi
	if grep -qxF "$label" "$work/labels"; then continue; fi
	echo "$label" >> "$work/labels"
	if grep -q '^# run alone$' "$test"; then list=alone; else list=together; fi
	printf '%s\t%s\t%s\t%s\t%s\t%s\n' "$label" "$here/tap-one.sh" "$(readlink "$work/stages/$version")" \
		"$work/results" "$label" "$next" >> "$work/$list"
done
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
