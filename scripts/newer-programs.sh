#!/bin/sh
# newer-programs.sh DIRECTORY PACKAGE[:PROGRAM]...: put programs of Debian 13 (or of $SUITE) into
# DIRECTORY, for tests that need a newer version than this machine has.  They come from the
# Debian mirror that apt is configured for, and nothing is installed.  Each PROGRAM is a script
# that runs the real one with the libraries of that release, which are in DIRECTORY/root.
# If they cannot be downloaded, this script says so and the tests that need them are skipped.
suite=${SUITE:-trixie}
target=$1
shift
[ ! -e "$target/complete" ] || exit 0
work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT

# apt with package lists of its own
private_apt() {
	program=$1
	shift
	"$program" -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts="$work/none" \
		-o Dir::State::Lists="$work/lists" -o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" \
		-o Acquire::Languages=none -o Acquire::Check-Valid-Until=false -o APT::Sandbox::User="$(id -un)" "$@"
}

# Print the shared libraries that these packages depend on, directly or not.
libraries_of() {
	private_apt apt-cache depends --recurse --important "$@" | grep -E '^(lib[a-z0-9.+-]*|zlib1g)$' | grep -v perl
}

# shellcheck disable=SC2046,SC2086 # package names have no spaces
download() {
	packages=$(printf '%s\n' "$@" | cut -d : -f 1)
	# shellcheck disable=SC2016 # apt expands the field
	mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep '/debian/*$' | head -n 1)
	mkdir -p "$work/none" "$work/lists/partial" "$work/cache/archives/partial" "$target/root"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" > "$work/sources.list"
	[ -n "$mirror" ] && private_apt apt-get update &&
		(cd "$work" && private_apt apt-get download $packages $(libraries_of $packages)) || return 1
	for file in "$work"/*.deb; do
		dpkg-deb -x "$file" "$target/root" || return 1
	done
	rm -rf "$target/root/usr/share"
}

wrap() {
	real=$(cd "$target" && find root/usr/bin root/usr/sbin -name "$1" | head -n 1)
	loader=$(cd "$target" && find root/usr/lib -type f -name 'ld-linux*' | head -n 1)
	[ -n "$real" ] && [ -n "$loader" ] || return 1
	cat > "$target/$1" <<- END
		#!/bin/sh
		here=\$(dirname "\$0")
		exec "\$here/$loader" --library-path "\$here/${loader%/*}" --argv0 "\$0" "\$here/$real" "\$@"
	END
	chmod 755 "$target/$1"
}

install() {
	download "$@" || return 1
	for pair in "$@"; do
		case $pair in *:*) wrap "${pair#*:}" || return 1 ;; esac
	done
	touch "$target/complete"
}

if ! install "$@" >&2; then
	rm -rf "$target"
	echo "could not get $* of Debian $suite; the tests that need them are skipped"
fi
