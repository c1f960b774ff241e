#!/bin/sh
# experimental.sh [COMMAND...]: run a command, the tests that run on every version unless told,
# in a copy of the work tree that stands in a Debian with PostgreSQL 19.
#
# Debian has that release in its suite "experimental" alone, for a newer C library
# than that of stable releases.  So the Debian is a directory, $BUILD/experimental,
# which mmdebstrap fills at the first call (minutes, 1 GB); remove it to get a newer
# one.  The command runs as root, with namespaces and a /tmp of its own: it has no
# network but its loopback, and what it mounts and starts ends with it.  The copy
# and what was built there stay, in $BUILD/experimental/source.  Wants root.
set -eu
cd "$(dirname "$0")/.."
root=$PWD/${BUILD:-build}/experimental
[ $# -gt 0 ] || set -- make --no-print-directory -s other-server-19 tap \
	PROVE_TESTS="$(awk '/ versions:[0-9]+,[0-9]+,[0-9]+/ { printf "t/%s.pl@19 ", $1 }' t/plan.txt)"
if [ "$(id -u)" -ne 0 ] || ! command -v mmdebstrap > /dev/null; then
	echo "this wants root and mmdebstrap" >&2
	exit 1
fi
trap 'rm -rf --one-file-system "$root.new"' EXIT
trap 'exit 1' INT TERM

if [ ! -e "$root" ]; then
	echo "making a Debian with PostgreSQL 19"
	mirror=$(sed -n 's,^URIs: *\([^ ]*/debian\)/*$,\1,p' /etc/apt/sources.list.d/debian.sources 2> /dev/null | head -n 1)
	mirror=${mirror:-http://deb.debian.org/debian}
	# All of PostgreSQL comes from there, libpq as well.  Its headers are unpacked and
	# not installed: they would bring LLVM along.
	mkdir -p "$(dirname "$root")"
	mmdebstrap --quiet --variant=apt --aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Check-Valid-Until "false"' \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' \
		--setup-hook='mkdir -p "$1/etc/apt/preferences.d" "$1/usr/sbin"
			printf "Package: src:postgresql-19\nPin: release a=experimental\nPin-Priority: 900\n" > "$1/etc/apt/preferences.d/postgresql"
			printf "#!/bin/sh\nexit 101\n" > "$1/usr/sbin/policy-rc.d"
			chmod 755 "$1/usr/sbin/policy-rc.d"' \
		--include=gcc,libc6-dev,make,pkgconf,postgresql-19,libpq-dev,libkrb5-dev,libcurl4-openssl-dev,libjansson-dev,libyaml-dev,libc-ares-dev,libevent-dev,libcmocka-dev,libssl-dev \
		--include=etcd-server,etcd-client,libipc-run-perl,iproute2,procps,openssl,e2fsprogs,curl,patroni,python3-etcd,haproxy,nftables,pgbouncer \
		--customize-hook='chroot "$1" sh -ec "cd /tmp; apt-get -q download postgresql-server-dev-19; dpkg-deb -x postgresql-server-dev-19*.deb /; rm postgresql-server-dev-19*.deb"' \
		sid "$root.new" "deb $mirror sid main" "deb $mirror experimental main"
	mv "$root.new" "$root"
fi

# What was built stays, and with it the time of each source that is the same.
mkdir -p "$root/source"
find "$root/source" -mindepth 1 -maxdepth 1 ! -name build -exec rm -r {} +
scripts/copy-tree.sh "$root/source"
export root
unshare --mount --pid --ipc --net --fork --kill-child sh -ec '
	mount --make-rprivate /
	mount --bind "$root" "$root"
	mount -t proc proc "$root/proc"
	mount -t sysfs sysfs "$root/sys"
	mount --rbind /dev "$root/dev"
	for directory in dev/shm run tmp; do
		mount -t tmpfs -o mode=1777 tmpfs "$root/$directory"
	done
	ip link set lo up
	exec chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 \
		PG_CONFIG=/usr/lib/postgresql/19/bin/pg_config ${TAP_JOBS:+TAP_JOBS="$TAP_JOBS"} \
		sh -c "cd /source && exec \"\$@\"" sh "$@"' sh "$@"
