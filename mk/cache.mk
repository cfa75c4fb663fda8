# The build cache. It lies outside the checkout, so that every clone on a machine shares it, and
# holds objects (ccache), clang-tidy's findings and the binaries of the releases. It holds no test
# results, and may be deleted at any time.

BUILD_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME:%=%/.cache))/metastore
# Creates the directory. Where that fails, the checkout has a cache of its own.
cache_dir = $(shell [ "$(BUILD_CACHE)" != /metastore ] && mkdir -p "$(BUILD_CACHE)" 2>/dev/null && \
  cd "$(BUILD_CACHE)" && [ -w . ] && pwd || echo "$(CURDIR)/build/cache")

ifeq ($(origin CCACHE),undefined)
CCACHE := $(shell command -v ccache 2>/dev/null)
endif
ifneq ($(CCACHE),)
export CCACHE_DIR := $(or $(CCACHE_DIR),$(cache_dir)/ccache)
# All paths are relative, so only the directory named in the debug information differs between clones.
export CCACHE_NOHASHDIR := 1
# ccache needs these two for precompiled headers. No source uses __DATE__ or __TIME__.
export CCACHE_SLOPPINESS := pch_defines,time_macros
export CCACHE_PCH_EXTSUM := 1
endif
