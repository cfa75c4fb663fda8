# `make arm64-test` on x86-64: cross-compiles for arm64, then runs the tests that pin results and a
# cluster of both processors under qemu-user. PREBUILT and RELEASED_METASTORE may name existing
# x86-64 binaries.

.PHONY: arm64-test arm64-binaries arm64-unit arm64-cluster
ARM64_SYSROOT := $(abspath build/arm64-sysroot)
ARM64_LIBDIR := $(ARM64_SYSROOT)/usr/lib/aarch64-linux-gnu
ARM64_PACKAGES := libc6-dev $(filter %-dev,$(BUILD_PACKAGES)) libgtest-dev libgmock-dev
# The compiler could fuse floating-point operations only when it optimizes, as it does for users.
ARM64_CXXFLAGS ?= -O2
# A few tests take most of the time, so there are many more parts than cores.
ARM64_SHARDS := 32
ARM64_TESTS := $(wildcard tests/server/known_*_test.cc tests/base/algorithms/*_test.cc tests/script/*_test.cc) \
	tests/base/fiber_test.cc tests/base/parse_test.cc
QEMU_PREFIX := $(abspath build/qemu)
QEMU_BINARY := $(QEMU_PREFIX)/bin/qemu-execve-aarch64
QEMU := $(QEMU_BINARY) -cpu neoverse-n1 -L $(ARM64_SYSROOT)

# Debian 12's qemu 7.2 cannot run these tests. Under it, a memset clears the wrong bytes if it resumes
# after a page fault, as in a pinned script, and the tests take more than 14 GB of memory.
$(QEMU_BINARY):
	micromamba create -q -y -p $(QEMU_PREFIX) --override-channels -c conda-forge qemu-execve-aarch64=10

$(ARM64_SYSROOT)/complete:
	tools/arm64_sysroot.sh $(@D) $(ARM64_PACKAGES)
	@touch $@

## arm64-test: Cross-builds for arm64, and runs the golden logs and a mixed cluster under qemu-user.
##   It needs micromamba.
arm64-test:
	$(call install_packages,$(BUILD_PACKAGES) g++-aarch64-linux-gnu python3-redis)
	+@$(AGAIN) arm64-binaries
	+@$(AGAIN) arm64-unit
	+@$(AGAIN) arm64-cluster

arm64-binaries: $(ARM64_SYSROOT)/complete
	+@$(AGAIN) CONFIG=arm64 CXX='aarch64-linux-gnu-g++ --sysroot=$(ARM64_SYSROOT)' \
	  CXXFLAGS_arm64='$(ARM64_CXXFLAGS) -Wno-psabi' \
	  PKG_CONFIG='env PKG_CONFIG_LIBDIR=$(ARM64_LIBDIR)/pkgconfig:$(ARM64_SYSROOT)/usr/share/pkgconfig PKG_CONFIG_SYSROOT_DIR=$(ARM64_SYSROOT) pkg-config' \
	  build/arm64/metaStore build/arm64/tests/portability_test

$(BUILD)/tests/portability_test: $(ARM64_TESTS:%.cc=$(BUILD)/%.o) $(SUPPORT).a $(LIBS)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) -o $@ $(LINK_INPUTS) -lgmock -lgtest -lgtest_main $(ROCKSDB) $(LDLIBS)

# qemu-user ignores the address-space limit that ArenaSpaceTest sets, and arm64 has no x87 unit.
arm64-unit: $(QEMU_BINARY)
	seq 0 $$(($(ARM64_SHARDS) - 1)) | xargs -P $(JOBS) -I{} env GTEST_TOTAL_SHARDS=$(ARM64_SHARDS) GTEST_SHARD_INDEX={} \
	  $(QEMU) build/arm64/tests/portability_test --gtest_filter='-ArenaSpaceTest.*:*.AgreesWithTheX87Unit'

arm64-cluster: $(or $(PREBUILT),$(BUILD)/metaStore) $(RELEASED_METASTORE) $(QEMU_BINARY)
	METASTORE=$< ARM64_METASTORE='$(QEMU) $(abspath build/arm64/metaStore)' \
	  PYTHONPATH=tests:tests/compat /usr/bin/python3 tests/upgrade/arm64_test.py
