#!/bin/sh
# bare-debian.sh SUITE ARCHIVE [MMDEBSTRAP-OPTION...]: unless the tar file ARCHIVE exists, create it
# with a minimal Debian from this machine's mirrors.
set -eu
suite=$1 archive=$2
shift 2
[ ! -e "$archive" ] || exit 0
echo "making a bare $suite"
mirror() {
	sed -n "s,^URIs: *\([^ ]*/$1\)/*$,\1,p" /etc/apt/sources.list.d/debian.sources 2> /dev/null | head -n 1
}
debian=$(mirror debian) security=$(mirror debian-security)
debian=${debian:-http://deb.debian.org/debian}
mmdebstrap --quiet --format=tar --variant=apt --aptopt='APT::Install-Recommends "false"' --aptopt='Acquire::Check-Valid-Until "false"' \
	"$@" "$suite" "$archive.new" "deb $debian $suite main" "deb $debian $suite-updates main" \
	"deb ${security:-http://deb.debian.org/debian-security} $suite-security main"
mv "$archive.new" "$archive"
