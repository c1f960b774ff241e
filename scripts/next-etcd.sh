#!/bin/sh
# next-etcd.sh DIRECTORY: put Debian 13's etcd into that directory, for the test of an
# upgrade from Debian 12's.  It comes from the Debian mirror that apt is configured for,
# and nothing is installed.  If it cannot be had, that test is skipped.
suite=trixie
target=$1
[ ! -e "$target/etcd" ] || exit 0
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

# apt with package lists of its own
private_apt() {
	apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/none" \
		-o Dir::State::Lists="$work/lists" -o Dir::Cache="$work/cache" -o Acquire::Languages=none \
		-o Acquire::Check-Valid-Until=false -o APT::Sandbox::User="$(id -un)" "$@"
}

# shellcheck disable=SC2016 # apt expands the field
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' 2> /dev/null | grep '/debian/*$' | head -n 1)
mkdir -p "$work/none" "$work/lists/partial" "$work/cache/archives/partial" "$target" || exit 1
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" > "$work/sources.list"
if [ -n "$mirror" ] && private_apt update >&2 && (cd "$work" && private_apt download "etcd-server/$suite" >&2) &&
	dpkg-deb -x "$work"/etcd-server_*.deb "$work/package" && "$work/package/usr/bin/etcd" --version > /dev/null; then
	cp "$work/package/usr/bin/etcd" "$target/etcd.new" && mv "$target/etcd.new" "$target/etcd"
else
	echo "could not get etcd-server of Debian $suite; the test of an etcd upgrade is skipped"
fi
