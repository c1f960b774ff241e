#!/bin/sh
# capture-release.sh DIRECTORY [NEXT]: run the release that is built in DIRECTORY/build on three hosts, and save what it
# stores in t/fixtures/VERSION.  The new files are added to test/released-scripts.sha256.  Run it as root, once for each
# release.  With NEXT, a version of PostgreSQL such as 17, the cluster is also upgraded to that version.
set -e
here=$(dirname "$0")
build=${BUILD:-build}
if [ ! -x "$1/build/patroni_ctl" ]; then
	echo "usage: $0 DIRECTORY [NEXT]" >&2
	exit 2
fi
release=$(realpath "$1")
folder=t/fixtures/$("$release/build/patroni_ctl" version | sed 's/.* //')
if grep -q " $folder/" test/released-scripts.sha256; then
	echo "$folder has been released, and must not change" >&2
	exit 1
fi

stage=$("$here/stage.sh")
trap 'rm -rf "$stage" "$next"' EXIT
next=
if [ -n "$2" ]; then
	config=$("$here/server.sh" "$2" "$build/servers/$2")
	make -s -C "$release" PG_CONFIG="$config" BUILD="build/$2" COMMON=build WERROR= modules
	"$here/newer-programs.sh" "$build/servers/tools/bin" pgbouncer:pgbouncer haproxy:haproxy pgbackrest:pgbackrest
	next=$(PG_CONFIG=$config BUILD=$release/build/$2 "$here/stage.sh")
	cp -a "$build/servers/tools/bin/." "$next/bin/"
	# shellcheck disable=SC1091 # stage.sh writes it
	NEXT_BINDIR=$(. "$next/env" && echo "$PG_BINDIR")
	export NEXT_BINDIR
	cp "$release/patroni_bgw.control" "$("$NEXT_BINDIR/pg_config" --sharedir)/extension"
fi

# shellcheck disable=SC1091
. "$stage/env"
mkdir -p "$folder"
perl -I t/lib test/tools/capture_release.pl "$release" "$folder"
sha256sum "$folder"/* >> test/released-scripts.sha256
