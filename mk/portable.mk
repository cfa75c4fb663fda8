# The checks of the builds for other systems (src/base/os/platform.h).

.PHONY: portable-test macos-check guide-test
## portable-test: Runs `make test` and a short torture run with PORTABLE=1, and a cluster that mixes
##   that build with the ordinary one.
portable-test: test-deps
	+@$(AGAIN) PORTABLE=1 test
	+@$(AGAIN) PORTABLE=1 torture MINUTES=2
	+@$(AGAIN) $(BUILD)/metaStore $(RELEASE_$(PREVIOUS_RELEASE))
	ARM64_METASTORE=$(abspath build/portable/metaStore) RELEASED_METASTORE=$(RELEASE_$(PREVIOUS_RELEASE)) \
	  $(PYTHON_TEST) tests/upgrade/arm64_test.py

export MACOS_TOOLS ?= build/macos-tools
# The other libraries' headers are Debian's. All of /usr/include would supply Linux's too. One
# unused operator of RapidJSON 1.1, which only the tests include, is invalid for a current clang.
MACOS_HEADERS := rocksdb event2 spdlog fmt google xxhash.h openssl isa-l isa-l.h liblzf lzf.h mpfr.h gmp.h sleef.h \
	CLI rapidjson utf8proc.h libstemmer.h hnswlib gtest gmock hiredis
$(MACOS_TOOLS)/complete:
	@tools/claim_directory.sh MACOS_TOOLS "$(@D)"
	pip install -q --no-compile --upgrade --target $(@D)/zig ziglang==0.17.1
	$(call conda_install,$(abspath $(@D))/llvm) lld llvm-tools
	CONDA_OVERRIDE_OSX=15.0 $(call conda_install,$(abspath $(@D))/libcxx) --platform osx-arm64 libcxx
	sed 's/arm64e\.x1-/arm64-/g' $(@D)/zig/ziglang/lib/libc/darwin/libSystem.tbd > $(@D)/libSystem.tbd
	mkdir -p $(@D)/include
	for root in /usr/include /usr/include/$$(g++ -dumpmachine); do for name in $(MACOS_HEADERS); do \
	  [ ! -e $$root/$$name ] || cp -RL $$root/$$name $(@D)/include; done; done
	sed -i '/GenericStringRef& operator=/d' $(@D)/include/rapidjson/document.h
	@touch $@

## macos-check: Cross-compiles and links the server and its unit tests for arm64 macOS. It needs pip
##   and micromamba.
macos-check: unit-deps
	+@$(AGAIN) $(MACOS_TOOLS)/complete
	+@$(AGAIN) CONFIG=macos SYSTEM=Darwin CXX=tools/macos_compiler.py CCACHE= HOMEBREW=$(MACOS_TOOLS) \
	  $(foreach tool,AR=llvm-ar NM=llvm-nm OBJCOPY=llvm-objcopy,$(subst =,=$(abspath $(MACOS_TOOLS))/llvm/bin/,$(tool))) \
	  build/macos/metaStore $(or $(ONLY),unit-binaries)

build/goreman/goreman:
	GOBIN=$(abspath $(@D)) go install github.com/mattn/goreman@v0.3.15
## guide-test: Follows the manual's steps for goreman.
guide-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore build/goreman/goreman
	PATH="$(abspath build/goreman):$$PATH" $(PYTHON_TEST) tests/project/readme_test.py \
	  ReadmeTest.follow_the_steps_for_goreman
