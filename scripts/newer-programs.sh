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

# shellcheck disable=SC2046 # package names have no spaces
download() {
	"$(dirname "$0")/debian-unpack.sh" "$suite" "$target/root" $(printf '%s\n' "$@" | cut -d : -f 1) &&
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
