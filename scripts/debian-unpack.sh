#!/bin/sh
# debian-unpack.sh SUITE ROOT WHAT...: unpack packages of a Debian release below ROOT.  They come from
# the mirror that apt is configured for, and nothing is installed.  WHAT is one of:
#   NAME          that package, and the shared libraries that it depends on, directly or not
#   only:NAME     that package alone
#   source:NAME   that source package, in ROOT/usr/src/NAME
# The suite "experimental" is incomplete: only PostgreSQL comes from it, and the rest from "sid".
set -eu
suite=$1
mkdir -p "$2/usr/src"
root=$(cd "$2" && pwd)
shift 2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# apt with package lists of its own
private_apt() {
	program=$1
	shift
	"$program" -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/none" \
		-o Dir::State::Lists="$work/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" \
		-o Dir::Etc::Preferences="$work/preferences" -o Acquire::Languages=none -o Acquire::Check-Valid-Until=false \
		-o APT::Sandbox::User="$(id -un)" "$@"
}

whole='' alone='' sources=''
for what in "$@"; do
	case $what in
		only:*) alone="$alone ${what#*:}" ;;
		source:*) sources="$sources ${what#*:}" ;;
		*) whole="$whole $what" ;;
	esac
done

# shellcheck disable=SC2016 # apt expands the field
mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/*$' | head -n 1)
[ -n "$mirror" ]
mkdir -p none lists/partial cache/archives/partial
suites=$suite
[ "$suite" != experimental ] || suites="sid $suite"
for type in deb ${sources:+deb-src}; do
	for name in $suites; do
		echo "$type [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $name main"
	done
done > sources.list
printf 'Package: src:postgresql-*\nPin: release a=experimental\nPin-Priority: 900\n' > preferences
private_apt apt-get update

# shellcheck disable=SC2046,SC2086 # package names have no spaces
[ -z "$whole$alone" ] || private_apt apt-get download $whole $alone \
	$([ -z "$whole" ] || private_apt apt-cache depends --recurse --important $whole | grep -E '^(lib[a-z0-9.+-]*|zlib1g)$' | grep -v 'perl\|llvm\|libz3')
for file in ./*.deb; do
	[ ! -e "$file" ] || dpkg-deb -x "$file" "$root"
done
for name in $sources; do
	private_apt apt-get source --download-only --only-source "$name"
	# apt has verified the files
	dpkg-source -q --no-check --no-copy -x "$name"_*.dsc "$root/usr/src/$name"
done
