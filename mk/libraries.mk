# The libraries that the server links, found by pkg-config.

PKG_CONFIG ?= pkg-config
pkg_config = $(shell $(PKG_CONFIG) $(1) 2>/dev/null)
# Debian's Lua is used if it is installed, the system is Linux on x86-64 and LUA_SOURCE is not set.
# Otherwise mk/lua.mk compiles Lua.
COMPILES_LUA := $(or $(LUA_SOURCE),$(if $(IS_LINUX),,yes),$(if $(call pkg_config,--modversion lua5.1-c++),,missing),$(filter-out \
	x86_64%,$(shell $(CXX) -dumpmachine 2>/dev/null || uname -m)))
LIBRARIES := $(if $(COMPILES_LUA),,lua5.1-c++) libevent libevent_pthreads spdlog fmt protobuf libxxhash \
	libssl libcrypto libisal mpfr sleef CLI11 RapidJSON libutf8proc

# The sources include <lua5.1/lua.hpp>, so they need the parent of that directory.
# SPDLOG_SHARED_LIB would export spdlog's symbols from the server.
LIBRARY_CPPFLAGS := $(filter-out -I/usr/include -DSPDLOG_SHARED_LIB -DUTF8PROC_EXPORTS,$(patsubst %/lua5.1,%,\
	$(call pkg_config,--cflags rocksdb $(LIBRARIES)) $(call pkg_config,--cflags liblzf)))
# mk/lua.mk adds Lua.
LIBRARY_LDLIBS := $(filter-out -llua5.1-c++,$(call pkg_config,--libs $(LIBRARIES)))
# These have no .pc file. hnswlib consists of headers.
LIBRARY_HEADERS := libstemmer.h hnswlib/hnswlib.h
LIBRARY_LDLIBS += -lstemmer
# Homebrew's liblzf has none either, and only Debian's header is in a folder.
LIBRARY_HEADERS += 'lzf.h liblzf/lzf.h'
LIBRARY_LDLIBS += $(or $(call pkg_config,--libs liblzf),-llzf)

# The release server links RocksDB statically where the archive is installed, which makes reads and
# writes 10 % faster. Everything else links the shared library, as does ROCKSDB_LINK=shared.
ROCKSDB := $(call pkg_config,--libs rocksdb)
ROCKSDB_ARCHIVE := $(subst ",,$(call pkg_config,--variable=libdir rocksdb))/librocksdb.a
ROCKSDB_LINK ?= $(if $(and $(IS_LINUX),$(wildcard $(ROCKSDB_ARCHIVE))),static,shared)
LIBRARIES_release := $(if $(IS_LINUX),jemalloc)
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
  for names in $(LIBRARY_HEADERS); do found=; for header in $$names; do \
    $(CXX) $(SYSTEM_CPPFLAGS) $(LIBRARY_CPPFLAGS) $(USER_CPPFLAGS) -xc++ -E -include $$header /dev/null \
      >/dev/null 2>&1 && found=yes; done; [ -n "$$found" ] || echo $${names%% *}; done); \
if [ -n "$$missing" ]; then \
  echo "Cannot build metaStore; not installed:" $$missing >&2; \
  if [ -n "$(INSTALL_ADVICE)" ]; then \
    printf '%b\n' "$(INSTALL_ADVICE)" >&2; \
  elif command -v apt-get >/dev/null; then \
    echo "Run 'make deps' to install the Debian packages, then run 'make' again." >&2; \
  else \
    echo "Install them with their development files, or set PKG_CONFIG_PATH (docs/operating/installing.md)." >&2; \
  fi; exit 1; \
fi
endef

# The oldest versions that are tested, which are those of Debian 12.
OLDEST_LIBRARIES := rocksdb=7.8 lua5.1-c++=5.1.5 libevent=2.1.12 spdlog=1.10 fmt=9.1 protobuf=3.21 \
	libxxhash=0.8.1 libssl=3.0 libisal=2.30 mpfr=4.2 sleef=3.5.1 CLI11=2.1 RapidJSON=1.1 \
	libutf8proc=2.6 jemalloc=5.3
OLDEST_COMPILER = $(if $(IS_CLANG),14,12)

# Fails with a line for each that is older. A library that states no version passes.
define check_versions
old=$$(found=$$($(CXX) -dumpversion); [ "$${found%%[!0-9]*}" -ge $(OLDEST_COMPILER) ] || \
    echo "  $(firstword $(CXX)) is $$found, and must be $(OLDEST_COMPILER) or newer"; \
  for entry in $(filter $(addsuffix =%,rocksdb $(LIBRARIES) $(LIBRARIES_$(CONFIG))),$(OLDEST_LIBRARIES)); do \
    library=$${entry%=*}; oldest=$${entry#*=}; found=$$($(PKG_CONFIG) --modversion $$library); \
    [ -z "$$found" ] || $(PKG_CONFIG) --atleast-version=$$oldest $$library || \
      echo "  $$library is $$found, and must be $$oldest or newer"; done); \
if [ -n "$$old" ]; then \
  printf '%s\n' "Cannot build metaStore; too old:" "$$old" \
    "Debian 12 has these versions, and so does the container image (docs/operating/installing.md)." \
    "CHECK_VERSIONS=0 tries to build anyway." >&2; exit 1; \
fi
endef

$(BUILD)/packages.ok: mk/libraries.mk
	@$(check_libraries)
	@$(if $(filter 0,$(CHECK_VERSIONS)),,$(check_versions))
	@mkdir -p $(@D) && touch $@
