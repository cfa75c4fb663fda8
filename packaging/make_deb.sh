#!/usr/bin/env bash
# Usage: make_deb.sh BINARY DIRECTORY. Writes a package for the Debian release that it runs on.
# debhelper works on a copy of debian/, so that it leaves nothing in the repository.
. packaging/common.sh
begin_package

top=$work/metastore
install_files "$1" "$top/usr"
for package in "${STATIC_PACKAGES[@]}"; do
  copy_licence "$package" "$top/usr/share/doc/metastore/licenses"
done
cp -R debian "$top"
cp packaging/metastore.service "$top/debian"

DEB_MAINTAINER=${DEB_MAINTAINER:-$(sed -n 's/^Maintainer: //p' debian/control)}
BUILT_USING=$(source_of "${STATIC_PACKAGES[@]}" | paste -sd,)
export DEB_MAINTAINER BUILT_USING
cat >"$top/debian/changelog" <<END
metastore (${DEB_VERSION:-$VERSION-1}) unstable; urgency=medium

  * Package of metaStore $VERSION.

 -- $DEB_MAINTAINER  $(date -uR -d "@$SOURCE_DATE_EPOCH")
END

# The options and variables of the calling make are not meant for debian/rules.
env -C "$top" -u MAKEFLAGS -u MFLAGS debian/rules binary >"$work/log" 2>&1 ||
  fail "$(cat "$work/log")"$'\n'"Cannot make the package; debhelper's output is above."
file=$(basename "$work"/*.deb)
install -D -m 644 "$work/$file" "$2/$file"
echo "wrote $2/$file"
