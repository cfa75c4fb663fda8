#!/bin/sh
# Usage: arm64_sysroot.sh DIRECTORY PACKAGE...
#
# Unpacks the arm64 builds of Debian packages and their dependencies into DIRECTORY. They cannot be
# installed, because librocksdb-dev:arm64 conflicts with the host's librocksdb-dev. apt uses the
# host's sources with a private state, so the host's packages are unaffected and root is not needed.
set -eu

mkdir -p "$1"
root=$(realpath "$1")
shift
state=$root/apt
mkdir -p "$state/lists/partial" "$state/archives/partial"
: >"$state/status"

arm64_apt() {
  apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::State="$state" \
    -o Dir::State::status="$state/status" -o Dir::Cache="$state" "$@"
}
arm64_apt update
arm64_apt install --download-only --no-install-recommends "$@"

for package in "$state"/archives/*.deb; do dpkg-deb --extract "$package" "$root"; done
rm -r "$state"

# Absolute links would lead out of the sysroot.
find "$root" -type l -lname '/*' | while read -r link; do
  ln -sfnr "$root$(readlink "$link")" "$link"
done
# From Debian 13 on, packages have no /lib, where binaries look for the dynamic loader.
[ -e "$root/lib" ] || ln -s usr/lib "$root/lib"
