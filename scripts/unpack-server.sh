#!/bin/sh
# unpack-server.sh SUITE MAJOR ROOT [WHAT...]: unpack that Debian release's PostgreSQL, with its headers,
# below the absolute path ROOT, so that it runs on this machine with the libraries of that release.
# WHAT is more to unpack, as for debian-unpack.sh.  Needs patchelf.
set -eu
suite=$1 major=$2 root=$3
shift 3
"$(dirname "$0")/debian-unpack.sh" "$suite" "$root" "postgresql-$major" "postgresql-client-$major" \
	"only:postgresql-server-dev-$major" only:libpq-dev "$@"
# The headers of this machine's C library may lack these two functions.
sed -i 's/^\(#define HAVE_DECL_STRLC\(PY\|AT\)\) 1/\1 0/' "$root/usr/include/postgresql/$major/server/pg_config.h"
# LLVM is not unpacked; without this file the server does not try JIT compilation.
rm -f "$root/usr/lib/postgresql/$major/lib/llvmjit.so"
# DT_RPATH, unlike DT_RUNPATH, also applies to the libraries that a program loads.
loader=$(find "$root" -type f -name 'ld-linux*' | head -n 1)
directory=$(basename "$(dirname "$loader")")
for program in "$root/usr/lib/postgresql/$major/bin"/* "$root/usr/lib/postgresql/$major/lib/pgxs/src/test/regress/pg_regress"; do
	[ "$(head -c 2 "$program")" != '#!' ] || continue
	patchelf --set-interpreter "$loader" "$program"
	patchelf --force-rpath --set-rpath "$root/lib/$directory:$root/usr/lib/$directory" "$program"
done
