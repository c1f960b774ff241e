#!/bin/sh
# rpm.sh [RPMBUILD-OPTION...]: build the RPM packages of the work tree for the server of $PG_CONFIG, in $BUILD.
#
# Unless the system has a static jansson, its source archive (Source1 of the spec) must be in $BUILD.
# On Debian this only checks the spec: the packages are linked with Debian's libraries.
set -eu
build=${BUILD:-build}
version=$(scripts/version.sh)
pg_config=$(command -v "${PG_CONFIG:-pg_config}")
major=$("$pg_config" --version | sed 's/^PostgreSQL \([0-9]*\).*/\1/')
jansson=$(pkg-config --variable=libdir jansson)/libjansson.a
[ ! -e "$jansson" ] || set -- --define "static_jansson $jansson" "$@"
if [ -e /etc/debian_version ]; then
	scripts/install-deps.sh rpm
	set -- --nodeps "$@"
fi

top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
mkdir -p "$build" "$top/SOURCES"
scripts/copy-tree.sh "$top/patroni_bgw-$version"
tar -cz -C "$top" -f "$top/SOURCES/patroni_bgw-$version.tar.gz" "patroni_bgw-$version"
find "$build" -maxdepth 1 -name 'jansson-*.tar.gz' -exec cp {} "$top/SOURCES" \;

# those of the caller's make are for its own build
unset MAKEFLAGS MAKELEVEL MFLAGS BUILD PG_CONFIG CLANG WERROR
rpmbuild -bb --define "_topdir $top" --define "pgmajorversion $major" --define "pg_config $pg_config" "$@" \
	rpm/patroni_bgw.spec > "$build/rpm.log" 2>&1 || {
	tail -n 50 "$build/rpm.log"
	exit 1
}
mv "$top"/RPMS/*/*.rpm "$build"
ls "$build"/*.rpm
