#!/usr/bin/env bash
# `make conda-test`: builds a clone of HEAD with conda-forge's current clang and libraries, and runs
# `make test`. clang uses no precompiled header, which could hide a missing include.
# The compiler sees only conda-forge's headers and libraries, except for the two linked below.
# Everything is kept under PLATFORM_DIR, so that the next run is incremental.
. tests/platform/common.sh

PACKAGES=(clangxx_linux-64 rocksdb libevent 'spdlog>=1.15' fmt libprotobuf xxhash openssl isa-l liblzf mpfr
  sleef cli11 rapidjson libutf8proc jemalloc gtest gmock libhiredis)
dir=$(realpath -m "${PLATFORM_DIR:?}")
prefix=$dir/conda tree=$dir/conda-tree borrowed=$dir/conda-borrowed
# Without optimization the simulators take hours, and more than -O1 only lengthens the build.
flags=${USER_CXXFLAGS:--O1 -g0 -Wno-return-type}
unset MAKEFLAGS MAKELEVEL PREBUILT PKG_CONFIG_PATH

command -v micromamba >/dev/null || fail "the libraries come from conda-forge; install micromamba"
# install_newest PREFIX PACKAGES...
install_newest() {
  [ -d "$1/conda-meta" ] || micromamba create -q -y -p "$1" --override-channels -c conda-forge "${@:2}"
  micromamba update -q -y -p "$1" --override-channels -c conda-forge --all
}
install_newest "$prefix" "${PACKAGES[@]}"
# The other packages can hold OpenSSL back, so its newest headers get a check of their own.
install_newest "$dir/conda-openssl" 'openssl>=4'
# libstemmer and the headers of hnswlib were not found in conda-forge.
mkdir -p "$borrowed"
ln -sf /usr/include/{hnswlib,libstemmer.h} "$(g++ -print-file-name=libstemmer.so)" "$borrowed"

git init -q "$tree"
git -C "$tree" fetch -q --update-shallow "$PWD" HEAD
git -C "$tree" reset -q --hard FETCH_HEAD
compiler=$prefix/bin/x86_64-conda-linux-gnu-clang++
PATH=$prefix/bin:$PATH PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig:$prefix/share/pkgconfig \
  make -C "$tree" --keep-going WERROR=0 ROCKSDB_LINK=shared CXX="$compiler" \
  CPPFLAGS="-isystem $prefix/include -isystem $borrowed" CXXFLAGS="$flags" \
  LDFLAGS="-L$prefix/lib -L$borrowed -Wl,-rpath,$prefix/lib" test

[ -f "$tree/build/release/liblua.a" ] || fail "Lua was not compiled from its source"
ldd "$tree/metaStore" | expect '' awk -v prefix="$prefix/" \
  '/=>/ && index($3, prefix) != 1 && $1 !~ /^lib(c|m|dl|rt|pthread|stemmer)\./'
git -C "$tree" grep -l '<openssl/' -- 'src/*.cc' | env -C "$tree" xargs -P "$(nproc)" -n 1 "$compiler" \
  -std=c++20 -fsyntax-only -Isrc -Ibuild/release -isystem "$dir/conda-openssl/include" -isystem "$prefix/include"
