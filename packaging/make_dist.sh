#!/usr/bin/env bash
# Usage: make_dist.sh BINARY DIRECTORY. Writes a tarball with every library, glibc and its loader
# included. launcher.cc and portable.cc explain how it runs.
. packaging/common.sh
begin_package

# dpkg may know a file by its name under /lib, which is a link to /usr/lib.
package_of() {
  local file
  file=$(realpath "$1")
  { dpkg-query -S "$file" || dpkg-query -S "${file#/usr}"; } 2>/dev/null | tail -1 | cut -d: -f1 ||
    fail "Cannot find the licence of $1: no Debian package owns it. Build with Debian's libraries."
}

# add_licence PACKAGE FILE
add_licence() {
  copy_licence "$1" "$top/licenses"
  printf '%-28s %-28s %s\n' "$2" "$1.txt" "$(source_of "$1")" >>"$top/licenses/README"
}

name=metastore-$VERSION-linux-$(uname -m)
top=$work/$name
install_files "$1" "$top"
install -m 644 LICENSE "$top"
# The tarball can be unpacked anywhere. systemd looks a bare name up in /usr/local/bin and /usr/bin.
install_unit "$top/share/doc/metastore" metaStore /etc/metastore
mkdir -p "$top/lib" "$top/licenses/common-licenses"
cat >"$top/licenses/README" <<'END'
Each line names a file with third-party code, its licence, and the Debian source package that it
was built from. The sources are at https://snapshot.debian.org/. The third-party libraries in lib/
are unmodified and can be replaced. bin/metaStore is launcher.cc, linked statically with glibc. To
link it with another glibc, run: g++ -static -DLOADER='"NAME"' launcher.cc, where NAME is that of
lib/ld-linux*. Texts referred to as /usr/share/common-licenses are in common-licenses/.

END
cp -L /usr/share/common-licenses/* "$top/licenses/common-licenses"
for package in "${STATIC_PACKAGES[@]}"; do add_licence "$package" lib/metaStore; done

loader=$(patchelf --print-interpreter "$1")
compile() { "${CXX:-g++}" -std=c++20 -O2 -s -Wall -Wextra -fno-exceptions -Wl,--as-needed "$@"; }
# The server is not executable, because the host's loader cannot run it with this glibc.
install -m 644 "$1" "$top/lib/metaStore"
compile -static -DLOADER="\"${loader##*/}\"" -o "$top/bin/metaStore" packaging/launcher.cc
compile -shared -fPIC -o "$top/lib/libportable.so" packaging/portable.cc -lcrypto
install -m 755 "$loader" "$top/lib"
add_licence "$(package_of "$loader")" "lib/${loader##*/}"
add_licence libc6-dev bin/metaStore
install -m 644 packaging/launcher.cc "$top/licenses"

ldd "$1" "$top/lib/libportable.so" | awk '$2 == "=>" { print $1, $3 }' | sort -u |
  while read -r library file; do
    [ -f "$file" ] || fail "Cannot include $library: it is not installed. Run 'make deps'."
    install -m 644 "$file" "$top/lib/$library"
    add_licence "$(package_of "$file")" "lib/$library"
  done

strip_binary "$top/lib/metaStore"
# Unlike RUNPATH, RPATH also applies to the libraries' own dependencies, and LD_LIBRARY_PATH does not
# override it. patchelf puts an added library first.
patchelf --force-rpath --set-rpath '$ORIGIN' "$top/lib/metaStore"
patchelf --add-needed libportable.so "$top/lib/metaStore"

tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
  -c "$name" | gzip -n >"$work/archive"
install -D -m 644 "$work/archive" "$2/$name.tar.gz"
echo "wrote $2/$name.tar.gz"
