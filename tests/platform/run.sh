#!/usr/bin/env bash
# Usage: run.sh CHECK [ARGUMENT]... Runs one of the check_ functions below; see mk/install.mk.
# Builds use a clone of HEAD under PLATFORM_DIR, which is kept so that the next run is incremental.
. tests/platform/common.sh
[ "$(id -u)" = 0 ] || fail "debootstrap and chroot need root; run this with sudo"

mkdir -p "${PLATFORM_DIR:?}/roots"
dir=$(realpath "$PLATFORM_DIR")
flags=("CXXFLAGS=${USER_CXXFLAGS:-}")
unset MAKEFLAGS MAKELEVEL PREBUILT

# use_root SUITE NAME: sets $root to a copy of a minimal Debian system, created if it is missing.
use_root() {
  local base=$dir/roots/$1
  root=$dir/roots/$2
  if [ ! -d "$base" ]; then
    rm -rf "$base.new"
    unshare --mount debootstrap --variant=minbase "$1" "$base.new" ${DEBIAN_MIRROR:-}
    mv "$base.new" "$base"
  fi
  if [ ! -e "$root/disposable" ]; then
    rm -rf "$root"
    cp -a "$base" "$root"
    # Packages must not start their services.
    printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
    chmod +x "$root/usr/sbin/policy-rc.d"
    touch "$root/disposable"
  fi
  cp -L /etc/hosts /etc/resolv.conf "$root/etc"
  install -D -m 755 -t "$root/checks" tests/platform/*.sh
}

# Without the marker, use_root copies the root again.
use_clean_root() {
  rm -f "$dir/roots/clean/disposable"
  use_root "$1" clean
}

# Runs a command in $root. Its mounts and processes end with it.
inside() {
  unshare --mount --pid --kill-child bash -ec '
    mount --bind "$0" "$0"
    mount -t proc proc "$0/proc"
    mount -t devpts -o newinstance devpts "$0/dev/pts"
    chroot "$0" env -i HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive \
      PATH=/usr/local/bin:/usr/sbin:/usr/bin ${http_proxy:+"http_proxy=$http_proxy"} "$@"
    exit' "$root" "$@"
}
export -f inside

offline() {
  root=${root:-} unshare --net bash -ec 'ip link set lo up; "$@"' - "$@"
}

apt_install() {
  inside apt-get -qq update
  inside apt-get -qq install --no-install-recommends "$@" >/dev/null
}

# Makes /metastore in $root a clone of HEAD, through a local git URL.
clone_into_root() {
  [ -x "$root/usr/bin/git" ] || apt_install git make
  [ -d "$root/metastore.git" ] || git init -q --bare --initial-branch=main "$root/metastore.git"
  git -C "$root/metastore.git" fetch -q --update-shallow "$PWD" +HEAD:main
  [ -d "$root/metastore" ] || inside git clone -q file:///metastore.git /metastore
  inside git -C /metastore fetch -q
  inside git -C /metastore reset -q --hard origin/main
}

host_suite() { (. /etc/os-release && echo "$VERSION_CODENAME"); }

check_deb() {
  use_clean_root "$(host_suite)"
  packaging/make_deb.sh "$1" "$root/first"
  local package=("$root"/first/*.deb)
  DEB_VERSION=$(dpkg-deb -f "$package" Version).1 packaging/make_deb.sh "$1" "$root/next"
  local next=("$root"/next/*.deb)
  lintian --allow-root --fail-on error --suppress-tags initial-upload-closes-no-bugs "$package"
  apt_install "${package#"$root"}"
  expect '' bash -c '"$@" 2>&1' - systemd-analyze verify --root="$root" --man=no \
    --recursive-errors=no metastore.service
  systemd-analyze security --offline=yes --threshold=20 packaging/metastore.service | tail -1
  offline inside runuser -u metastore /checks/main_job.sh metaStore
  rm "$root/usr/sbin/policy-rc.d"
  offline inside /checks/deb_life_cycle.sh "${next#"$root"}"
}

check_dist() {
  rm -rf "$dir/dist"
  packaging/make_dist.sh "$1" "$dir/dist"
  # Debian 11, with glibc 2.31, comes last because portable.py uses its root.
  for suite in trixie bullseye; do
    use_clean_root "$suite"
    mkdir "$root/opt/unpacked"
    tar -xf "$dir"/dist/*.tar.gz -C "$root/opt/unpacked" --strip-components=1
    ln -s /opt/unpacked/bin/metaStore "$root/opt"
    offline inside runuser -u nobody /checks/main_job.sh /opt/metaStore
  done
  apt_install systemd
  METASTORE=$1 TARBALL=$(echo "$dir"/dist/*.tar.gz) OLD_ROOT=$root PYTHONPATH=tests:tests/compat \
    /usr/bin/python3 tests/platform/portable.py -v
}

check_git_install() {
  use_root bookworm git-install
  clone_into_root
  inside make -C /metastore "${flags[@]}" deps all
  inside make -C /metastore "${flags[@]}" install
  offline inside /checks/main_job.sh metaStore
  inside runuser -u nobody -- make -C /metastore install PREFIX=/tmp/unprivileged
  inside test -f /tmp/unprivileged/etc/metastore/metastore.conf
}

check_debian13() {
  use_root trixie debian13
  clone_into_root
  inside make -C /metastore test-deps
  inside make -C /metastore "${flags[@]}" WERROR=1 --keep-going all
  offline inside /checks/main_job.sh /metastore/metaStore
  offline inside make -C /metastore "${flags[@]}" "$@"
}

check_rocksdb11() {
  local prefix=$dir/rocksdb11 tree=$dir/rocksdb11-tree
  if [ ! -f "$prefix/lib/pkgconfig/rocksdb.pc" ]; then
    command -v micromamba >/dev/null || fail "RocksDB 11 comes from conda-forge; install micromamba"
    micromamba create -y -p "$prefix" --override-channels -c conda-forge rocksdb=11
  fi
  git init -q "$tree"
  git -C "$tree" fetch -q --update-shallow "$PWD" HEAD
  git -C "$tree" reset -q --hard FETCH_HEAD
  PKG_CONFIG_PATH=$prefix/lib/pkgconfig make -C "$tree" "${flags[@]}" ROCKSDB_LINK=shared \
    LDFLAGS="-Wl,-rpath,$prefix/lib" --keep-going all build/release/tests/engine_test
  ldd "$tree/metaStore" | expect 1 grep -c 'librocksdb\.so\.11'
  offline tests/platform/main_job.sh "$tree/metaStore"
  env -C "$tree" build/release/tests/engine_test --gtest_brief=1
}

check_snapshot_exchange() {
  local debian13=$dir/roots/debian13/metastore/metaStore rocksdb11=$dir/rocksdb11-tree/metaStore
  [ -x "$debian13" ] && [ -x "$rocksdb11" ] || fail "a build is missing; run 'make platform-test'"
  # Debian 13's binary needs its own loader and libraries.
  local libraries=$dir/roots/debian13/usr/lib/$(uname -m)-linux-gnu
  printf '#!/bin/bash\nexec %q --library-path %q %q "$@"\n' \
    "$libraries"/ld-linux-*.so.? "$libraries" "$debian13" >"$dir/debian13-metaStore"
  chmod +x "$dir/debian13-metaStore"
  offline env METASTORE="$1" PYTHONPATH=tests:tests/compat:tests/upgrade /usr/bin/python3 \
    tests/platform/snapshot_exchange.py "$dir/debian13-metaStore" "$rocksdb11"
}

"check_$1" "${@:2}"
