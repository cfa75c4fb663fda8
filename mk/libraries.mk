# The libraries that the server links, found by pkg-config.

PKG_CONFIG ?= pkg-config
pkg_config = $(shell $(PKG_CONFIG) $(1) 2>/dev/null)
LIBRARIES := lua5.1-c++ libevent libevent_pthreads spdlog fmt protobuf libxxhash libssl libcrypto \
	libisal liblzf mpfr sleef CLI11 RapidJSON libutf8proc

# The sources include <lua5.1/lua.hpp> and <liblzf/lzf.h>, so they need the parents of these
# directories. SPDLOG_SHARED_LIB would export spdlog's symbols from the server.
LIBRARY_CPPFLAGS := $(filter-out -I/usr/include -DSPDLOG_SHARED_LIB -DUTF8PROC_EXPORTS,$(patsubst %/lua5.1,%,\
	$(patsubst %/liblzf,%,$(call pkg_config,--cflags rocksdb $(LIBRARIES)))))
# Lua is linked statically because the linker wraps its internal functions.
LIBRARY_LDLIBS := $(patsubst -llua5.1-c++,-l:liblua5.1-c++.a,$(call pkg_config,--libs $(LIBRARIES)))
# These have no .pc file. hnswlib consists of headers.
LIBRARY_HEADERS := libstemmer.h hnswlib/hnswlib.h
LIBRARY_LDLIBS += -lstemmer

# The release server links RocksDB statically where the archive is installed, which makes reads and
# writes 10 % faster. Everything else links the shared library, as does ROCKSDB_LINK=shared.
ROCKSDB := $(call pkg_config,--libs rocksdb)
ROCKSDB_LINK ?= $(if $(wildcard $(subst ",,$(call pkg_config,--variable=libdir rocksdb))/librocksdb.a),static,shared)
LIBRARIES_release := jemalloc
ROCKSDB_release := $(ROCKSDB)
ifeq ($(ROCKSDB_LINK),static)
# rocksdb.pc does not list the archive's dependencies, and Debian's bzip2 has no .pc file.
LIBRARIES_release += gflags snappy liblz4 libzstd zlib
ROCKSDB_release := $(patsubst -lrocksdb,-l:librocksdb.a,$(ROCKSDB)) -lbz2 -ldl
endif
ROCKSDB_release += $(call pkg_config,--libs $(LIBRARIES_release))

# Fails with a list of the programs and libraries that are missing.
define check_libraries
missing=$$(for program in $(firstword $(CXX)) protoc $(firstword $(PKG_CONFIG)); do \
    command -v $$program >/dev/null || echo $$program; done; \
  for library in rocksdb $(LIBRARIES) $(LIBRARIES_$(CONFIG)); do \
    $(PKG_CONFIG) --exists $$library 2>/dev/null || echo $$library; done; \
  for header in $(LIBRARY_HEADERS); do \
    $(CXX) $(USER_CPPFLAGS) -xc++ -E -include $$header /dev/null >/dev/null 2>&1 || echo $$header; done); \
if [ -n "$$missing" ]; then \
  echo "Cannot build metaStore; not installed:" $$missing >&2; \
  if command -v apt-get >/dev/null; then \
    echo "Run 'make deps' to install the Debian packages, then run 'make' again." >&2; \
  else \
    echo "Install them with their development files, or set PKG_CONFIG_PATH (docs/operating/installing.md)." >&2; \
  fi; exit 1; \
fi
endef

$(BUILD)/packages.ok: mk/libraries.mk
	@$(check_libraries)
	@mkdir -p $(@D) && touch $@
