#!/bin/sh
# staged_packages.sh IMAGE MAJOR DIRECTORY: make an apt repository in DIRECTORY without compiling.  It has
# the three packages of debian/, with their scripts and the programs below IMAGE (see t/lib/Hosts.pm),
# and the package "patroni" that is installed on this machine.
set -eu
image=$1 major=$2 repository=$3
version=$("$image/usr/bin/patroni_supervisor" --version | cut -d ' ' -f 2)
architecture=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022

# control NAME_IN_CONTROL_FILE ROOT: its paragraph and its scripts
control() {
	mkdir -p "$2/DEBIAN"
	{
		printf 'Version: %s\nMaintainer: nobody\n' "$version"
		sed -n "/^Package: $1\$/,/^\$/p" debian/control.in
	} | sed "s/PGVERSION/$major/g; s/\${source:Version}/$version/; s/\${patroni:Version}/4.1.4/; s/\${[a-z]*:Depends}/dpkg/
		s/^Architecture: any/Architecture: $architecture/" | perl -0pe 's/:\n /: /g; s/,\n /, /g; s/,\n/\n/g' > "$2/DEBIAN/control"
	for script in preinst postinst prerm postrm triggers; do
		[ ! -e "debian/$1.$script" ] || install "debian/$1.$script" "$2/DEBIAN/$script"
	done
}

control patroni-bgw "$work/main"
install -D -t "$work/main/usr/bin" "$image"/usr/bin/patroni_*
install -D compat/services.sh "$work/main/usr/libexec/patroni_bgw/services"
install -D -m 644 debian/apt.conf "$work/main/etc/apt/apt.conf.d/70patroni-bgw"
install -d "$work/main/etc/patroni_bgw"

control postgresql-PGVERSION-patroni-bgw "$work/extension"
sed "s/PGVERSION/$major/" debian/extension.prerm.in | install /dev/stdin "$work/extension/DEBIAN/prerm"
(cd "$image" && cp -r --parents usr/lib/postgresql usr/share/postgresql "$work/extension")

control patroni-bgw-compat "$work/compat"
install -D scripts/link-patronictl.sh "$work/make/scripts/link-patronictl.sh"
ln -s "$PWD/compat" "$work/make"
make -s -C "$work/make" -f "$PWD/make/install.mk" install-compat INSTALL=install DESTDIR="$work/compat" BINDIR=/usr/bin \
	UNITDIR=/lib/systemd/system BASHDIR=/usr/share/bash-completion/completions MANDIR=/usr/share/man DOCDIR=/usr/share/doc/patroni-bgw

mkdir -p "$work/patroni/DEBIAN"
dpkg -s patroni | sed '/^Status:/d; /^Conffiles:/,/^[A-Z]/{ /^Conffiles:\|^ /d }' > "$work/patroni/DEBIAN/control"
for script in postinst prerm postrm conffiles; do cp "/var/lib/dpkg/info/patroni.$script" "$work/patroni/DEBIAN/$script"; done
dpkg -L patroni | while read -r file; do
	[ ! -f "$file" ] || install -D -m "$(stat -L -c %a "$file")" "$file" "$work/patroni$file"
done

mkdir -p "$repository"
for package in main extension compat patroni; do dpkg-deb -Znone -b "$work/$package" "$repository" > /dev/null; done
cd "$repository"
dpkg-scanpackages . > Packages 2> /dev/null
