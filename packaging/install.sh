#!/usr/bin/env bash
# Usage: install.sh BINARY PREFIX SYSCONFDIR. Run by `make install`.
. packaging/common.sh

config=$3/metastore/metastore.conf
mkdir -p "$2/bin" && [ -w "$2/bin" ] ||
  fail "Cannot install: $2 is not writable. Use sudo, or set PREFIX to a directory of your own."
install_files "$1" "$2"
# The unit names the paths that the files have once DESTDIR is unpacked.
install_unit "$2/share/doc/metastore" "$(realpath -ms "${2#"${DESTDIR:-}"}/bin/metaStore")" \
  "$(realpath -ms "${3#"${DESTDIR:-}"}/metastore")"
echo "installed $2/bin/metaStore"

if [ -e "$config" ] || [ -L "$config" ]; then
  echo "kept $config"
else
  install -D -m 644 conf/metastore.conf "$config" ||
    fail "Cannot install $config. Use sudo, or set SYSCONFDIR to a directory of your own."
  echo "installed $config"
fi
