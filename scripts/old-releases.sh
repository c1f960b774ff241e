#!/bin/sh
# first-release.sh DIRECTORY: build release 1.0.0 there, from the history of this
# repository, unless it is there already.  The test of upgrades begins with it;
# without the history (an archive, a shallow clone) that test is skipped.
commit=03dd660
[ ! -e "$1/build/patroni_supervisor" ] || exit 0
git cat-file -e "$commit^{commit}" 2> /dev/null || {
	echo "the history of release 1.0.0 is not here: no upgrade is tried"
	exit 0
}
case $("${PG_CONFIG:-pg_config}" --version) in
	"PostgreSQL 15"*) ;;
	*)
		echo "release 1.0.0 is for PostgreSQL 15: no upgrade from it is tried"
		exit 0
		;;
esac
rm -rf "$1" && mkdir -p "$1" && git archive "$commit" | tar -x -C "$1" &&
	env -u MAKEFLAGS -u MAKELEVEL make -s -C "$1" -j"$(nproc)" BUILD=build WERROR= all
