#!/bin/sh
# server.sh VERSION DIR: a PostgreSQL server of that version (17, or 17.10) to
# build for and to test with, and print its pg_config.  That is the
# distribution's own (packages postgresql-17 and postgresql-server-dev-17), or
# one that micromamba installs in DIR from conda-forge.  If $LIKE is such a
# directory, its packages are installed again, which saves reading the index.
# PostgreSQL 19 is Debian's newest build, unpacked once; remove it to get a newer one.
# A variable such as $PG_CONFIG_17 names another server for that version.
version=$1 dir=$2
if [ -z "$dir" ]; then
	echo "usage: $0 VERSION DIR" >&2
	exit 2
fi
# micromamba writes a relative prefix into the programs if no part of it exists yet
dir=$(realpath -m "$dir")
case $version in
	*.*) ;;
	*)
		! printenv "PG_CONFIG_$version" || exit 0
		config=/usr/lib/postgresql/$version/bin/pg_config
		if [ -e "$("$config" --pgxs 2> /dev/null)" ]; then
			echo "$config"
			exit
		fi
		;;
esac
if [ "$version" = 19 ]; then
	# The servers of root's tests run as another user, who may be unable to read the work tree.
	[ "$(id -u)" -ne 0 ] || dir=/var/cache/patroni_bgw-tests/$version
	if ! [ -e "$dir/complete" ]; then
		rm -rf "$dir"
		"$(dirname "$0")/unpack-server.sh" experimental "$version" "$dir" >&2 || exit 1
		touch "$dir/complete"
	fi
	echo "$dir/usr/lib/postgresql/$version/bin/pg_config"
	exit
fi
if ! [ -e "$dir/installed" ]; then
	if ! command -v micromamba > /dev/null; then
		echo "PostgreSQL $version is not installed" >&2
		echo "install the packages postgresql-$version and postgresql-server-dev-$version, or micromamba" >&2
		exit 1
	fi
	rm -rf "$dir"
	# copies: what is shared with other installations is not ours to change
	if [ -e "$LIKE/installed" ]; then
		micromamba env export --explicit -p "$LIKE" > "$dir.packages" &&
			micromamba create -y -q --always-copy -p "$dir" --file "$dir.packages" >&2
	else
		micromamba create -y -q --always-copy -p "$dir" -c conda-forge --override-channels "postgresql=$version" >&2
	fi || exit 1
	# built with an older C library, whose locale.h had a part of its own
	[ -e /usr/include/xlocale.h ] || echo '#include <locale.h>' > "$dir/include/server/xlocale.h"
	touch "$dir/installed"
fi
echo "$dir/bin/pg_config"
