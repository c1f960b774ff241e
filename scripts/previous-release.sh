#!/bin/sh
# previous-release.sh BUILD: build the previous release in BUILD/release-VERSION, from the history of
# this repository, unless it is there already.  The tests of upgrades start with it.  Without
# the history (an archive, a shallow clone) those tests are skipped.
#
# After a release, change the next line, and OLD_RELEASE in t/lib/TwoReleases.pm.
set -e
version=1.8.0 commit=730dcc0a
directory=$1/release-$version
major=$("${PG_CONFIG:-pg_config}" --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')

[ ! -e "$directory/built-for-$major" ] || exit 0
rm -rf "$1"/release-*
if ! git cat-file -e "$commit^{commit}" 2> /dev/null; then
	echo "the history of release $version is not here: upgrades from it are not tested"
	exit 0
fi
mkdir -p "$directory"
git archive $commit | tar -x -C "$directory"
# without optimization it builds in a fraction of the time
env -u MAKEFLAGS -u MAKELEVEL CFLAGS='-O0 -g0' make -s -C "$directory" -j"$(nproc)" BUILD=build WERROR= all
touch "$directory/built-for-$major"
