#!/usr/bin/env bash
# Usage: make_deb.sh BINARY DIRECTORY. Writes a package for the Debian release that it runs on.
. packaging/common.sh
begin_package

version=${DEB_VERSION:-$VERSION-1}
maintainer=${DEB_MAINTAINER:-metaStore maintainers <maintainers@metastore.example>}
architecture=$(dpkg --print-architecture)
top=$work/debian/metastore
doc=$top/usr/share/doc/metastore
# Debian 13 moved units from /lib to /usr/lib.
units=/usr/lib/systemd/system
if dpkg --compare-versions "$(dpkg-query -W -f='${Version}' base-files)" lt 13; then
  units=${units#/usr}
fi

install_files "$1" "$top/usr"
strip_binary "$top/usr/bin/metaStore"
gzip -9n "$top/usr/share/man/man1/metaStore.1"
install -D -m 644 -t "$top$units" packaging/metastore.service
install -D -m 644 -t "$top/etc/metastore" packaging/deb/metastore.conf
install -m 644 packaging/deb/copyright "$doc"
for package in "${STATIC_PACKAGES[@]}"; do copy_licence "$package" "$doc/licenses"; done

changelog=changelog
[[ $version != *-* ]] || changelog=changelog.Debian
gzip -9n >"$doc/$changelog.gz" <<END
metastore ($version) unstable; urgency=medium

  * Package of metaStore $VERSION.

 -- $maintainer  $(date -uR -d "@$SOURCE_DATE_EPOCH")
END

install -D -m 755 -t "$top/DEBIAN" packaging/deb/{postinst,prerm,postrm}
echo /etc/metastore/metastore.conf >"$top/DEBIAN/conffiles"
(cd "$top" && find [a-z]* -type f ! -path 'etc/*' ! -path 'DEBIAN/*' -exec md5sum {} + |
  sort -k2 >DEBIAN/md5sums)
# dpkg-shlibdeps requires this file.
touch "$work/debian/control"
libraries=$(cd "$work" && dpkg-shlibdeps -O "$top/usr/bin/metaStore")
cat >"$top/DEBIAN/control" <<END
Package: metastore
Version: $version
Architecture: $architecture
Maintainer: $maintainer
Installed-Size: $(du -sk --apparent-size "$top" | cut -f1)
Depends: adduser, ${libraries#shlibs:Depends=}
Suggests: redis-tools
Built-Using: $(source_of "${STATIC_PACKAGES[@]}" | paste -sd, | sed 's/,/, /g')
Section: database
Priority: optional
Description: replicated key-value store that speaks the Redis protocol
 metaStore uses Raft to fsync every write on a majority of nodes before it
 replies, and serves linearizable reads on every node. Data is stored in
 RocksDB and can be larger than memory.
END

file=$2/metastore_${version#*:}_$architecture.deb
dpkg-deb --root-owner-group --build "$top" "$work/package.deb" >/dev/null
install -D -m 644 "$work/package.deb" "$file"
echo "wrote $file"
