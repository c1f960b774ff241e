#!/bin/bash
# hosts.sh: hosts for the procedures of the manual, made of this machine's /usr and /etc.
#
#   hosts.sh usable                  exit 0 if this machine can run them, else print why not
#   hosts.sh serve DIR               provide their network and disks until standard input ends;
#                                    DIR/ready appears when it does
#   hosts.sh boot DIR ADDRESS        start the host with that address in 10.0.0.0/16
#   hosts.sh run DIR ADDRESS TEXT    run a shell command there as root
#   hosts.sh power-off DIR ADDRESS   kill all of its processes; its files stay
#   hosts.sh erase DIR ADDRESS       delete the files of a host that is off
#
# Each host is a systemd in namespaces of its own, with a journal and the units of DIR/image,
# PostgreSQL, etcd, PgBouncer, HAProxy, keepalived and Patroni.  No unit is enabled.
# DIR/image/usr and DIR/image/etc are laid over
# the machine's directories, and all changes go to memory.  /var/lib/pgbackrest is shared.  The
# hosts reach only each other.
#
# Quoted scripts are expanded by the shells that run them:
# shellcheck disable=SC2016
set -eu

# The cgroup of the hosts, below that of the caller.
own_cgroup() {
	echo "$(findmnt -n -t cgroup2 -o TARGET | head -n 1)$(sed -n 's/^0:://p' /proc/self/cgroup)/patroni_bgw-hosts.$$"
}

usable() {
	local cgroup
	cgroup=$(own_cgroup)
	if [ "$(id -u)" -ne 0 ]; then
		echo 'not running as root'
	elif [ ! -x /usr/lib/systemd/systemd ] || [ ! -L /lib ]; then
		echo 'systemd is not installed in a merged /usr'
	elif ! findmnt -t cgroup2 > /dev/null || ! mkdir "$cgroup" 2> /dev/null || ! rmdir "$cgroup"; then
		echo 'cgroups cannot be created'
	elif ! unshare --mount --net --pid --cgroup --fork sh -ec 'ip link add bridge type bridge; ip link add type veth
		mount -t tmpfs tmpfs /mnt; mkdir /mnt/upper /mnt/work /mnt/cgroup; mount -t cgroup2 cgroup2 /mnt/cgroup
		mount -t overlay -o lowerdir=/usr,upperdir=/mnt/upper,workdir=/mnt/work overlay /usr' 2> /dev/null; then
		echo 'namespaces, bridges or overlay mounts cannot be created'
	else
		return 0
	fi
	return 1
}

# Kill the processes of a cgroup, and remove it.
remove_cgroup() {
	local pids
	while [ -d "$1" ]; do
		pids=$(find "$1" -name cgroup.procs -exec cat {} + 2> /dev/null) || true
		[ -z "$pids" ] || xargs kill -KILL <<< "$pids" 2> /dev/null || true
		find "$1" -depth -type d -exec rmdir {} + 2> /dev/null || sleep 0.05
	done
}

serve() {
	cgroup=$(own_cgroup)
	mkdir "$cgroup" "$dir/disks"
	echo "$cgroup" > "$dir/cgroup"
	trap 'remove_cgroup "$cgroup"' EXIT
	trap 'exit 1' INT TERM HUP
	unshare --mount --net sh -ec '
		mount -t tmpfs tmpfs "$1/disks"
		install -d -o postgres -g postgres "$1/disks/pgbackrest"
		ip link add bridge up type bridge
		echo $$ > "$1/ready.new"
		mv "$1/ready.new" "$1/ready"
		exec cat' sh "$dir"
}

# What a new host has on its disk, whose /usr and /etc are mounted.
install_host() {
	local units=usr/lib/systemd/system unit
	ln -s usr/bin usr/sbin usr/lib usr/lib64 .
	mkdir -p dev proc sys run root var/log/journal var/lib/haproxy/dev
	mkdir -m 1777 tmp var/tmp
	ln -s ../run var/run
	install -D -m 644 /var/lib/dpkg/status var/lib/dpkg/status
	install -d -o postgres -g postgres var/{lib,log}/{postgresql,pgbackrest} var/spool/pgbackrest
	rm -rf etc/postgresql/* etc/{hosts,hostname,resolv.conf,machine-id,init.d} etc/systemd/* "$units" "$units-generators"
	mkdir -p "$units" "$units-generators" etc/systemd/system
	cp "/$units-generators/postgresql-generator" "$units-generators"
	for unit in "/$units"/{systemd-journald.{service,socket},postgresql{,@}.service,{etcd,pgbouncer,haproxy,keepalived}.service,systemd-journald-dev-log.socket,patroni{,@}.service} "$dir/image/$units"/*; do
		[ ! -e "$unit" ] || cp "$unit" "$units"
	done
	for unit in sysinit basic shutdown network network-online sockets timers; do
		printf '[Unit]\nDefaultDependencies=no\n' > "$units/$unit.target"
	done
	printf '[Unit]\nDefaultDependencies=no\nWants=systemd-journald.service systemd-journald-dev-log.socket\nAllowIsolate=yes\n' > "$units/multi-user.target"
	ln -s multi-user.target "$units/default.target"
	printf '127.0.0.1 localhost\n127.0.1.1 node%s\n' "${address##*.}" > etc/hosts
	echo "node${address##*.}" > etc/hostname
	tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id
}

# In the host's new namespaces, as its first process.
init() {
	local disk=$dir/disks/$address part device
	mkdir -p "$disk"/{root/{usr,etc},{usr,etc}/{upper,work}} "$dir"/image/{usr,etc}
	mount --bind "$disk/root" "$disk/root"
	cd "$disk/root"
	for part in usr etc; do
		mount -t overlay -o "lowerdir=$dir/image/$part:/$part,upperdir=$disk/$part/upper,workdir=$disk/$part/work" overlay $part
	done
	[ -d var ] || install_host
	mount --bind "$dir/disks/pgbackrest" var/lib/pgbackrest
	[ -z "${COVERAGE:-}" ] || mount --mkdir --bind "$COVERAGE" ".$COVERAGE"
	mount -t proc proc proc
	mount --bind -o ro proc/sys proc/sys
	mount -t sysfs -o ro sysfs sys
	mount -t cgroup2 cgroup2 sys/fs/cgroup
	mount -t tmpfs -o mode=755 tmpfs dev
	for device in null zero full random urandom tty; do
		touch dev/$device
		mount --bind /dev/$device dev/$device
	done
	mkdir dev/pts dev/shm
	mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
	ln -s pts/ptmx dev/ptmx
	ln -s /proc/self/fd dev/fd
	mount -t tmpfs -o mode=1777 tmpfs dev/shm
	mount -t tmpfs -o mode=755 tmpfs run
	install -d -o postgres -g postgres run/postgresql
	mkdir run/haproxy

	# descriptor 3 is the network namespace of the bridge
	nsenter --net=/proc/self/fd/3 ip link delete "h$address" 2> /dev/null || true
	nsenter --net=/proc/self/fd/3 ip link add "h$address" up master bridge type veth peer eth0 netns 1
	exec 3<&-
	ip link set lo up
	# the same hardware address after each boot, so that no neighbor has to forget the old one
	ip link set eth0 up address "$(IFS=. read -r a b c d <<< "$address" && printf '02:00:%02x:%02x:%02x:%02x' "$a" "$b" "$c" "$d")"
	ip address add "$address/16" dev eth0
	exec setpriv --bounding-set=-sys_module,-sys_rawio,-sys_time,-sys_boot,-mknod \
		chroot . env -i container=test /usr/lib/systemd/systemd --log-target=journal
}

run() {
	local pid
	read -r pid < "$(cat "$dir/cgroup")/$address/init.scope/cgroup.procs" || return 1
	nsenter --target "$pid" --all --root --wd env -i -C /root HOME=/root LANG=C.UTF-8 PATRONI_SETUP_MEMORY=512MB PATH=/usr/sbin:/usr/bin \
		setsid --wait bash -c "$1"
}

boot() {
	local cgroup
	cgroup=$(cat "$dir/cgroup")/$address
	mkdir "$cgroup"
	nsenter --target "$(cat "$dir/ready")" --mount --net bash -ec '
		exec 3< /proc/self/ns/net
		exec unshare --mount --net --pid --ipc --uts --fork bash -ec "$@"' bash \
		'echo 0 > "$1/cgroup.procs"; shift; exec unshare --cgroup "$@"' bash "$cgroup" bash "$(realpath "$0")" init "$dir" "$address" \
		>> "$dir/$address.log" 2>&1 < /dev/null &
	until run 'systemctl is-active systemd-journald' > /dev/null 2>&1; do
		kill -0 $! 2> /dev/null || { cat "$dir/$address.log" >&2; exit 1; }
		sleep 0.1
	done
}

dir=${2:-} address=${3:-}
case ${1:-} in
	usable | serve | boot | init) "$1" ;;
	run) run "$4" ;;
	power-off) remove_cgroup "$(cat "$dir/cgroup")/$address" ;;
	erase) nsenter --target "$(cat "$dir/ready")" --mount rm -rf --one-file-system "${dir:?}/disks/${address:?}" ;;
	*)
		echo "usage: see the beginning of $0" >&2
		exit 2
		;;
esac
