#!/bin/sh
# Usage: lua_source.sh DIRECTORY
#
# Unpacks the distribution's source package of Lua 5.1 into DIRECTORY. apt uses and authenticates
# the host's repositories with a private state, so neither root nor deb-src lines are needed.
set -eu

target=$(realpath -m "$1")
state=$target.apt
trap 'rm -rf "$state"' EXIT
mkdir -p "$state/lists/partial" "$state/sources"
for list in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
  [ -r "$list" ] || continue
  sed -E '/^deb-src/d; s/^deb\b/deb-src/; s/^Types:.*/Types: deb-src/' "$list" >"$state/sources/${list##*/}"
done

source_apt() {
  apt-get -qq -o Dir::State="$state" -o Dir::Cache="$state" -o Dir::Etc::SourceList=/dev/null \
    -o Dir::Etc::SourceParts="$state/sources" "$@"
}
cd "$state"
# A third-party repository may have no source packages.
source_apt update || true
if ! source_apt source lua5.1; then
  echo "Cannot fetch Lua's source, which the build needs on this processor. Run 'make deps' and" \
    "retry, or set LUA_SOURCE to an unpacked copy of Debian's lua5.1 source package." >&2
  exit 1
fi
mv -T lua5.1-*/ "$target"
