#!/bin/sh
# test-store.sh PROGRAM PACKAGE: put a store's server that Debian does not have into $BUILD/stores for the tests:
# the one in PATH, or that of a package of conda-forge.  Without either its tests are skipped.
program=$1 package=$2 stores=${BUILD:-build}/stores
[ ! -e "$stores/$program" ] || exit 0
mkdir -p "$stores" || exit 1
if found=$(command -v "$program"); then
	cp "$found" "$stores/"
elif command -v micromamba > /dev/null &&
	micromamba create -y -q --no-deps -p "$stores.new" -c conda-forge --override-channels "$package" >&2; then
	cp "$stores.new/bin/$program" "$stores/"
else
	echo "$program is not installed, and cannot be had by micromamba; its tests are skipped"
fi
rm -rf "$stores.new"
