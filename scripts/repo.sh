#!/bin/sh
# repo.sh: add the packages in $BUILD to the signed apt repository $REPO (default $BUILD/repo).
#
# $REPO_KEY names the signing key in the caller's GnuPG keyring.  Without it, a key with no
# passphrase is created once in $REPO_KEY_DIR, which is outside $BUILD so that "make clean" keeps it.
# Each Debian version ($REPO_SUITE, default this machine's) has its own pool and index.  Earlier
# versions of the packages stay available.  The layout is that of Debian's "DebianRepository/Format".
set -eu
build=${BUILD:-build}
repo=${REPO:-$build/repo}
suite=${REPO_SUITE:-$(. /etc/os-release && echo "$VERSION_CODENAME")}
key=${REPO_KEY:-}

fail() {
	printf 'ERROR:  %s\nHINT:  %s\n' "$1" "$2" >&2
	exit 1
}

set -- "$build"/*patroni-bgw*.deb
[ -e "$1" ] || fail "there are no packages in \"$build\"" 'Run "make deb".'
for program in apt-ftparchive gpg gpgv; do
	command -v $program > /dev/null || fail "$program is not installed" 'Run "scripts/install-deps.sh deb".'
done

work=$(mktemp -d)
trap 'rm -rf "$work"; [ -n "${REPO_KEY:-}" ] || gpgconf --kill gpg-agent' EXIT
if [ -z "$key" ]; then
	key='patroni_bgw packages'
	export GNUPGHOME="${REPO_KEY_DIR:-${XDG_DATA_HOME:-$HOME/.local/share}/patroni_bgw/repo-key}"
	(umask 077 && mkdir -p "$GNUPGHOME")
	if [ ! -e "$repo/patroni-bgw.gpg" ] && ! gpg --list-secret-keys "$key" > /dev/null 2>&1; then
		gpg --quiet --batch --passphrase '' --quick-generate-key "$key" ed25519 sign never
		echo "Created a signing key in $GNUPGHOME. Keep it: the nodes accept only updates that it has signed."
	fi
fi

# Try the key before anything changes.
echo test | gpg --local-user "$key" --clearsign > "$work/signed" ||
	fail "could not sign with the key \"$key\"" 'Set REPO_KEY or REPO_KEY_DIR to the key of this repository.'
if [ -e "$repo/patroni-bgw.gpg" ] && ! gpgv --keyring "$(realpath "$repo")/patroni-bgw.gpg" "$work/signed" 2> /dev/null; then
	fail "the repository \"$repo\" is signed with another key" \
		'Set REPO_KEY or REPO_KEY_DIR. To change the key, delete patroni-bgw.gpg there, and copy the new one to all nodes.'
fi

umask 022
mkdir -p "$repo/pool/$suite" "$repo/dists/$suite"
install -m 644 "$@" "$repo/pool/$suite"
gpg --export "$key" > "$repo/patroni-bgw.gpg"
architectures=$(for package in "$repo/pool/$suite"/*.deb; do dpkg-deb --field "$package" Architecture; done | sort -u | xargs)
for architecture in $architectures; do
	mkdir -p "$work/index/main/binary-$architecture"
	(cd "$repo" && apt-ftparchive --arch "$architecture" packages "pool/$suite") > "$work/index/main/binary-$architecture/Packages"
done
field=APT::FTPArchive::Release
apt-ftparchive -o $field::Origin=patroni_bgw -o $field::Suite="$suite" -o $field::Codename="$suite" -o $field::Components=main \
	-o $field::Architectures="$architectures" release "$work/index" > "$work/Release"
gpg --local-user "$key" --digest-algo SHA512 --clearsign < "$work/Release" > "$work/index/InRelease"
cp -R "$work/index/." "$repo/dists/$suite"
echo "The repository for $suite ($architectures) is in $repo, and its public key is $repo/patroni-bgw.gpg."
echo "Added the packages: $(for package in "$@"; do dpkg-deb --field "$package" Package; done | sort -u | xargs)"
