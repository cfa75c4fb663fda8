# What the installation, the package and the tarball share. Sourced from the repository's root.
set -euo pipefail
umask 022

VERSION=$(sed -n 's/.* kVersion = "\(.*\)";/\1/p' src/base/version.h)
# The Debian packages whose code is linked into the binary itself.
STATIC_PACKAGES=(librocksdb-dev liblua5.1-0-dev libhnswlib-dev libcli11-dev rapidjson-dev)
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

# copy_with_links FILE DIRECTORY: copies a file of the repository, and all that its links lead to.
copy_with_links() {
  local link
  [ -e "$1" ] && [ ! -e "$2/$1" ] || return 0
  cp -R --parents --no-preserve=mode "$1" "$2"
  [[ $1 = *.md ]] || return 0
  for link in $(grep -oP '\]\((?!\w+:)\K[^)#\s]+' "$1" |
    env -C "$(dirname "$1")" xargs -r realpath -ms --relative-to="$PWD"); do
    copy_with_links "$link" "$2"
  done
}

# install_unit DIRECTORY COMMAND CONFIG_DIRECTORY: the package's unit, for other paths.
install_unit() {
  local line config=${3//%/%%}
  while IFS= read -r line; do
    case $line in
      ExecStart=*) line="ExecStart=\"${2//%/%%}\" --config \"$config/metastore.conf\"" ;;
      ReadWritePaths=/etc/metastore) line="ReadWritePaths=\"$config\"" ;;
    esac
    printf '%s\n' "$line"
  done <packaging/metastore.service >"$1/metastore.service"
}

# install_files BINARY PREFIX: everything but the configuration.
install_files() {
  local doc=$2/share/doc/metastore man=$2/share/man/man1 manual file
  install -D -m 755 "$1" "$2/bin/metaStore"
  mkdir -p "$doc" "$man" "$2/libexec/metastore"
  # Outside bin/, so that they never replace an installed Redis.
  for file in redis-server valkey-server; do ln -sfn ../../bin/metaStore "$2/libexec/metastore/$file"; done
  # The files are gathered apart, because those of an earlier installation must be replaced.
  manual=$(mktemp -d)
  for file in README.md $(find docs conf deploy/monitoring -type f) examples/*.py examples/*.mjs; do
    copy_with_links "$file" "$manual"
  done
  cp -R --no-preserve=mode "$manual/." "$doc"
  rm -rf "$manual"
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
