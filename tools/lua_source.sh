#!/bin/sh
# Usage: lua_source.sh DIRECTORY [SOURCE]
#
# Writes the files of Lua 5.1.5 that mk/lua.mk compiles to DIRECTORY. SOURCE is upstream's archive,
# or an unpacked copy of it or of Debian's source package. Without SOURCE, apt fetches the archive.
#
# Both kinds of tree give the same files. Any other is refused, because the memory and the steps
# that a script takes decide whether it fails, and they must be equal on all replicas.
set -eu
export LC_ALL=C

SHA256=776b9197108e93ce645bb9e935c94ef00ea3b02450adc1aaf33fb37c2d313829
REMEDY="Download https://www.lua.org/ftp/lua-5.1.5.tar.gz and run 'make LUA_SOURCE=lua-5.1.5.tar.gz'."

fail() {
  echo "Cannot build metaStore: $1. $REMEDY" >&2
  exit 1
}

# apt uses and authenticates the host's repositories with a private state, so neither root nor
# deb-src lines are needed.
source_apt() {
  apt-get -qq -o Dir::State="$work" -o Dir::Cache="$work" -o Dir::Etc::SourceList=/dev/null \
    -o Dir::Etc::SourceParts="$work/sources" "$@"
}

edit() {
  file=$1
  shift
  sed "$@" "$file" >"$file.new"
  mv "$file.new" "$file"
}

sha256_of_input() {
  python3 -c 'import hashlib, sys; print(hashlib.sha256(sys.stdin.buffer.read()).hexdigest())'
}

fetch() (
  mkdir -p "$work/lists/partial" "$work/sources"
  for list in /etc/apt/sources.list /etc/apt/sources.list.d/*.list /etc/apt/sources.list.d/*.sources; do
    [ -r "$list" ] || continue
    sed -E '/^deb-src/d; s/^deb([[:space:]])/deb-src\1/; s/^Types:.*/Types: deb-src/' "$list" >"$work/sources/${list##*/}"
  done
  cd "$work"
  # A third-party repository may have no source packages.
  source_apt update || true
  source_apt source --download-only lua5.1
)

mkdir -p "$(dirname "$1")"
target=$(cd "$(dirname "$1")" && pwd)/$(basename "$1")
source=${2:-}
work=$target.new
trap 'rm -rf "$work"' EXIT
rm -rf "$work"
mkdir -p "$work/unpacked" "$work/files"

if [ -z "$source" ]; then
  command -v apt-get >/dev/null || fail "it needs the source of Lua 5.1.5"
  fetch || fail "apt cannot fetch the source of Lua 5.1.5"
  source=$(echo "$work"/lua5.1_*.orig.tar.gz)
fi
tree=$source
if [ -f "$source" ]; then
  tree=$work/unpacked
  tar -xf "$source" --strip-components=1 -C "$tree" || fail "cannot unpack $source"
fi
[ -f "$tree/src/ldo.c" ] && [ -f "$tree/etc/lua.hpp" ] || fail "$source is not the source of Lua 5.1.5"
cp "$tree"/src/l*.[ch] "$tree/etc/lua.hpp" "$work/files"
cd "$work/files"
rm -f lua5.1-deb-multiarch.h

# Debian's only change to Lua's behaviour is the fix of CVE-2014-5461, which makes stacks grow sooner.
edit ldo.c 's/luaD_checkstack(L, p->maxstacksize);/luaD_checkstack(L, p->maxstacksize + p->numparams);/'
# Debian's other changes are to the search paths of `require`, which scripts do not have, and to the
# linkage of the API. The server calls it with C linkage, although Lua is compiled as C++.
edit luaconf.h -e '/^@@ LUA_PATH_DEFAULT /,/^@@ LUA_DIRSEP /d' \
  -e '/^#if defined(LUA_BUILD_AS_DLL)/,/^\/\* more often than not/{' -e '/^\/\* more often/!d' \
  -e 's/.*/#define LUA_API extern "C"/' -e '}'

[ "$(cat ./* | sha256_of_input)" = "$SHA256" ] ||
  fail "$source differs from Lua 5.1.5, so scripts could give other results than on other replicas"
rm -rf "$target"
mv "$work/files" "$target"
