# What the installation, the package and the tarball share. Sourced from the repository's root.
set -euo pipefail
umask 022

VERSION=$(sed -n 's/.* kVersion = "\(.*\)";/\1/p' src/base/version.h)
# The Debian packages whose code is linked into the binary itself.
STATIC_PACKAGES=(librocksdb-dev liblua5.1-0-dev)
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}

fail() {
  echo "$*" >&2
  exit 1
}

# Sets $work to a directory that is removed on exit.
begin_package() {
  command -v dpkg-query >/dev/null ||
    fail "Cannot make a package: dpkg is needed for the libraries' licences. Use 'make install'."
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
}

# install_files BINARY PREFIX: everything but the configuration.
install_files() {
  local doc=$2/share/doc/metastore man=$2/share/man/man1
  install -D -m 755 "$1" "$2/bin/metaStore"
  mkdir -p "$doc" "$man"
  cp -R --no-preserve=mode README.md docs conf "$doc"
  if [ -d deploy/monitoring ]; then cp -R --parents --no-preserve=mode deploy/monitoring "$doc"; fi
  if [ -d deploy/backup ]; then install -D -t "$doc/deploy/backup" deploy/backup/upload.sh; fi
  awk -v version="$VERSION" -f packaging/man_page.awk docs/operating/options.md packaging/metaStore.1.in \
    >"$man/metaStore.1"
}

strip_binary() {
  "${STRIP:-strip}" --remove-section=.comment --remove-section=.note "$1"
}

source_of() {
  dpkg-query -W -f='${source:Package} (= ${source:Version})\n' "$@" | sort -u
}

# copy_licence PACKAGE DIRECTORY
copy_licence() {
  local file=/usr/share/doc/$1/copyright
  [ -f "$file" ] || fail "Cannot include the licence of $1: $file is missing. Reinstall $1."
  install -D -m 644 "$file" "$2/$1.txt"
}
