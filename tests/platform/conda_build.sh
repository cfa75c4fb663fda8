#!/usr/bin/env bash
# `make conda-test`: builds a clone of HEAD as on a system that is not Debian, and runs the golden
# logs. The compiler sees only conda-forge's headers and libraries, except for the two linked below.
# Everything is kept under PLATFORM_DIR, so that the next run is incremental.
. tests/platform/common.sh

PACKAGES=(gxx_linux-64 rocksdb libevent 'spdlog>=1.15' fmt libprotobuf xxhash openssl isa-l liblzf mpfr
  sleef cli11 rapidjson libutf8proc jemalloc gtest gmock)
dir=$(realpath -m "${PLATFORM_DIR:?}")
prefix=$dir/conda tree=$dir/conda-tree borrowed=$dir/conda-borrowed
# The check is about libraries, and optimization would double its time.
flags=${USER_CXXFLAGS:--O0 -g0 -Wno-return-type}
unset MAKEFLAGS MAKELEVEL PREBUILT PKG_CONFIG_PATH

if [ ! -f "$prefix/complete" ]; then
  command -v micromamba >/dev/null || fail "the libraries come from conda-forge; install micromamba"
  micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "${PACKAGES[@]}"
  touch "$prefix/complete"
fi
# libstemmer and the headers of hnswlib were not found in conda-forge.
mkdir -p "$borrowed"
ln -sf /usr/include/{hnswlib,libstemmer.h} "$(g++ -print-file-name=libstemmer.so)" "$borrowed"

git init -q "$tree"
git -C "$tree" fetch -q --update-shallow "$PWD" HEAD
git -C "$tree" reset -q --hard FETCH_HEAD
PATH=$prefix/bin:$PATH PKG_CONFIG_LIBDIR=$prefix/lib/pkgconfig:$prefix/share/pkgconfig \
  make -C "$tree" --keep-going WERROR=0 ROCKSDB_LINK=shared CXX=x86_64-conda-linux-gnu-g++ \
  CPPFLAGS="-isystem $prefix/include -isystem $borrowed" CXXFLAGS="$flags" \
  LDFLAGS="-L$prefix/lib -L$borrowed -Wl,-rpath,$prefix/lib" all build/release/tests/golden_test

[ -f "$tree/build/release/liblua.a" ] || fail "Lua was not compiled from its source"
ldd "$tree/metaStore" | expect '' awk -v prefix="$prefix/" \
  '/=>/ && index($3, prefix) != 1 && $1 !~ /^lib(c|m|dl|rt|pthread|stemmer)\./'
"$tree/metaStore" --version
env -C "$tree" build/release/tests/golden_test --gtest_brief=1
