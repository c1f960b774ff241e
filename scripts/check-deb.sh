#!/bin/bash
# check-deb.sh: try the packages of "make deb" on a bare Debian of this machine's
# release: docs/install.md word by word, an upgrade, the removal; and the README on three.
#
# The bare Debian is a directory below /tmp that mmdebstrap fills and systemd boots
# in namespaces of its own: it has no network but that to its twins, and its end ends all
# that runs in it.  Wants root, mmdebstrap and a cgroup2 file system.  Minutes.
# The archive it begins with stays in $BUILD.  DEB_CHECK_SUITE=trixie tries another
# release, whose packages are then made there, from the work tree, unless they are
# in the directory that DEB_CHECK_PACKAGES names.
set -eu
cd "$(dirname "$0")/.."
build=${BUILD:-build}
suite=${DEB_CHECK_SUITE:-$(. /etc/os-release && echo "$VERSION_CODENAME")}
bare=$build/debian-$suite.tar
cgroups=$(findmnt -n -t cgroup2 -o TARGET | head -n 1)
if [ "$(id -u)" -ne 0 ] || [ -z "$cgroups" ] || ! command -v mmdebstrap > /dev/null; then
	echo "this wants root, mmdebstrap and a cgroup2 file system" >&2
	exit 1
fi
base=$(mktemp -d /tmp/patroni_bgw-deb.XXXXXX)
root=$base/0
mkdir "$root"
network=patroni_bgw-deb.$$
cgroup=$cgroups/patroni_bgw-deb.$$
tail=
finish() {
	[ -z "$tail" ] || kill "$tail"
	while [ -n "$(find "$cgroup" -name cgroup.procs -exec cat {} + 2> /dev/null | tee "$base/left")" ]; do
		xargs kill -KILL < "$base/left" 2> /dev/null || sleep 0.1
	done
	find "$cgroup" -depth -type d -exec rmdir {} + 2> /dev/null || true
	for n in 0 1 2 3 hub; do ip netns delete "$network.$n" 2> /dev/null || true; done
	rm -rf --one-file-system "$base"
}
trap finish EXIT
trap 'exit 1' INT TERM

if [ ! -e "$bare" ]; then
	echo "making a bare $suite"
	mirror() {
		sed -n "s,^URIs: *\([^ ]*/$1\)/*$,\1,p" /etc/apt/sources.list.d/debian.sources 2> /dev/null | head -n 1
	}
	debian=$(mirror debian) security=$(mirror debian-security)
	debian=${debian:-http://deb.debian.org/debian}
	mmdebstrap --quiet --format=tar --variant=apt --aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Check-Valid-Until "false"' \
		--include=systemd-sysv,dbus,sudo,procps,iproute2,curl,openssh-server "$suite" "$bare.new" \
		"deb $debian $suite main" "deb $debian $suite-updates main" \
		"deb ${security:-http://deb.debian.org/debian-security} $suite-security main"
	mv "$bare.new" "$bare"
fi
inside() {
	unshare --mount --pid --fork --kill-child sh -ec '
		mount -t proc proc "$root/proc"
		mount --rbind /dev "$root/dev"
		exec chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive "$@"' sh "$@"
}

export root
tar -x -C "$root" -f "$bare"
cp /etc/resolv.conf "$root/etc/resolv.conf"
packages=${DEB_CHECK_PACKAGES:-$build}
if [ -z "${DEB_CHECK_PACKAGES:-}" ] && [ "$suite" != "$(. /etc/os-release && echo "$VERSION_CODENAME")" ]; then
	echo "building for $suite"
	packages=$build/$suite
	mkdir -p "$packages"
	scripts/copy-tree.sh "$root/source"
	inside sh -c 'cd /source && scripts/install-deps.sh deb && make deb'
	rm -f "$packages"/*.deb
	cp "$root"/source/build/*.deb "$packages"
	rm -rf --one-file-system "$root"
	mkdir "$root"
	tar -x -C "$root" -f "$bare"
	cp /etc/resolv.conf "$root/etc/resolv.conf"
fi
mkdir "$root/trial"
cp test/tools/deb_trial.sh test/tools/readme_trial.sh README.md docs/install.md "$packages"/*.deb "$root/trial"
rm -f "$root"/trial/*-dbgsym_*.deb

# The same packages once more, as the next release.
for package in "$root"/trial/*.deb; do
	dpkg-deb -R "$package" "$root/trial/next"
	sed -i 's/^Version: .*/&+next/; s/\(patroni-bgw (>= [^)]*\))/\1+next)/' "$root/trial/next/DEBIAN/control"
	mkdir -p "$root/trial/upgrade"
	dpkg-deb -b "$root/trial/next" "$root/trial/upgrade" > /dev/null
	rm -r "$root/trial/next"
done

# The trial has no network: fetch what the packages depend on.
printf 'APT::Get::Assume-Yes "true";\nAPT::Install-Recommends "false";\nAPT::Keep-Downloaded-Packages "true";\n' > "$root/etc/apt/apt.conf.d/90trial"
inside apt-get -qq update
inside sh -c 'apt-get -qq --download-only install /trial/*.deb etcd-server'
inside sh -ec 'ssh-keygen -q -N "" -t ed25519 -f /root/.ssh/id_ed25519; cd /root/.ssh; cp id_ed25519.pub authorized_keys
	sed "s/^/10.0.0.* /" /etc/ssh/ssh_host_ed25519_key.pub > known_hosts'
echo force-unsafe-io > "$root/etc/dpkg/dpkg.cfg.d/trial"
cat > "$root/etc/systemd/system/trial.service" <<END
[Unit]
After=multi-user.target
ConditionPathExists=/trial/run
[Service]
Type=oneshot
ExecStart=/bin/bash /trial/run
ExecStopPost=/bin/systemctl exit \$EXIT_STATUS
StandardOutput=file:/trial/log
StandardError=inherit
[Install]
WantedBy=default.target
END
ln -sf /lib/systemd/system/multi-user.target "$root/etc/systemd/system/default.target"
mkdir -p "$root/etc/systemd/system/default.target.wants"
ln -s ../trial.service "$root/etc/systemd/system/default.target.wants/"
for unit in getty.target console-getty.service systemd-udevd.service systemd-udev-trigger.service apt-daily.timer apt-daily-upgrade.timer; do
	ln -sf /dev/null "$root/etc/systemd/system/$unit"
done
touch "$root/trial/log"
: > "$root/etc/resolv.conf"

# boot N: until that machine ends
boot() (
	root=$base/$1
	printf '127.0.0.1 localhost\n127.0.1.1 node%s\n' "$1" > "$root/etc/hosts"
	echo "node$1" > "$root/etc/hostname"
	mkdir -p "$cgroup/$1"
	echo $BASHPID > "$cgroup/$1/cgroup.procs"
	exec nsenter --net="/run/netns/$network.$1" unshare --mount --pid --ipc --uts --cgroup --fork --kill-child sh -ec '
		mount --make-rprivate /
		mount --bind "$root" "$root"
		mount -t proc proc "$root/proc"
		mount --bind "$root/proc/sys" "$root/proc/sys"
		mount -o remount,bind,ro "$root/proc/sys"
		mount -t sysfs -o ro sysfs "$root/sys"
		mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
		mount -t tmpfs -o mode=755 tmpfs "$root/dev"
		for device in null zero full random urandom tty; do
			touch "$root/dev/$device"
			mount --bind /dev/$device "$root/dev/$device"
		done
		mkdir "$root/dev/pts" "$root/dev/shm"
		mount -t devpts -o newinstance,ptmxmode=0666 devpts "$root/dev/pts"
		ln -s pts/ptmx "$root/dev/ptmx"
		ln -s /proc/self/fd "$root/dev/fd"
		mount -t tmpfs -o mode=1777 tmpfs "$root/dev/shm"
		mount -t tmpfs -o mode=755 tmpfs "$root/run"
		# systemd mounts credentials in a child namespace and relies on propagation
		mount --make-rshared "$root"
		exec setpriv --bounding-set=-sys_module,-sys_rawio,-sys_time,-mknod \
			chroot "$root" env -i container=trial PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --log-target=null'
) > "$build/deb-check-$suite-$1.log" 2>&1 < /dev/null

for n in 0 1 2 3 hub; do ip netns add "$network.$n"; done
ip -n "$network.hub" link add hub up type bridge
for n in 1 2 3; do
	cp -a "$root" "$base/$n"
	ip -n "$network.hub" link add "port$n" up master hub type veth peer eth0 netns "$network.$n"
	ip -n "$network.$n" address add "10.0.0.$n/24" dev eth0
	ip -n "$network.$n" link set eth0 up
done
ln -s deb_trial.sh "$base/0/trial/run"
ln -s readme_trial.sh "$base/1/trial/run"
tail -q -n +1 -f "$base"/[01]/trial/log &
tail=$!
status=0
{ boot 2; } 2> /dev/null &
{ boot 3; } 2> /dev/null &
disown -a
boot 1 || status=$?
boot 0 || status=$?
sleep 1
exit $status
