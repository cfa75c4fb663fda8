# The compiler and its options for each configuration.

# Empty for the builds that use only POSIX.
IS_LINUX := $(if $(filter portable Darwin,$(CONFIG) $(SYSTEM)),,yes)
include mk/libraries.mk

# Flags from the environment or the command line are added to the project's own. They are kept
# under other names, so that a recursive make receives only what the user gave.
define take_user_flags
export USER_$(1) := $$(or $$($(1)),$$(USER_$(1)))
override undefine $(1)
endef
$(foreach name,CPPFLAGS CXXFLAGS LDFLAGS LDLIBS,$(eval $(call take_user_flags,$(name))))

# A new compiler's warnings must not stop someone who only builds or installs the server. For all
# other goals they are errors. WERROR=0 or WERROR=1 overrides this.
USER_GOALS := all metaStore deps run cluster install deb dist clean
export WERROR ?= $(if $(filter-out $(USER_GOALS),$(MAKECMDGOALS)),1,0)

CXXFLAGS_release := -O2 -g1 -fno-plt
# The checks of pointers for null and alignment take a fifth of the build. The fuzzers' build has them, and
# what is read or written at null ends the process anyway.
CXXFLAGS_asan := -O1 -g1 -fsanitize=address,undefined -fno-sanitize=null,alignment -fno-sanitize-recover=all \
	-fno-omit-frame-pointer
CXXFLAGS_tsan := -O1 -g1 -fsanitize=thread
# With sanitizers, g++ reports std::optional values as uninitialized that are not.
CXXFLAGS_asan += -Wno-maybe-uninitialized
CXXFLAGS_tsan += -Wno-maybe-uninitialized
# Without optimization, g++ does not see that a failed CHECK never returns.
CXXFLAGS_tsan0 := -O0 -g1 -fsanitize=thread -Wno-return-type
CXXFLAGS_debug := -O0 -g -Wno-return-type
# libFuzzer is clang's.
CXXFLAGS_fuzz := -O1 -g1 -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize-recover=all -fno-omit-frame-pointer \
	-D_GLIBCXX_ASSERTIONS
CXXFLAGS_portable := -O1 -g1 -DMETASTORE_PORTABLE
ifneq ($(filter fuzz portable,$(CONFIG)),)
CXX := clang++-14
endif
IS_CLANG := $(findstring clang,$(shell $(CXX) --version 2>/dev/null))
# Test binaries are linked with mold where it is installed. So is the server, but only for debugging.
TEST_LDFLAGS := $(if $(shell command -v mold 2>/dev/null),-fuse-ld=mold)

CPPFLAGS := -Isrc -I. -I$(BUILD) $(LIBRARY_CPPFLAGS) $(USER_CPPFLAGS)
CXXFLAGS := -std=c++20 -Wall -Wextra $(if $(filter 1,$(WERROR)),-Werror) -pthread
# No multiplication and addition in one step: replicas compute the same numbers however each is built.
CXXFLAGS += -ffp-contract=off $(CXXFLAGS_$(CONFIG)) $(USER_CXXFLAGS)
# For the same reason, char is signed on every processor, as it is on x86-64.
CXXFLAGS += $(if $(filter x86_64-%,$(shell $(CXX) -dumpmachine 2>/dev/null)),,-fsigned-char)
LDFLAGS := -pthread $(filter -fsanitize=address% -fsanitize=thread,$(CXXFLAGS_$(CONFIG))) $(USER_LDFLAGS)
# See src/base/os/faster_hashes.cc.
LDFLAGS += $(if $(IS_LINUX),$(addprefix -Xlinker ,--wrap=XXH3_64bits --wrap=XXH3_64bits_withSeed \
	--undefined=__wrap_XXH3_64bits))
# A group, because the table of all commands is declared in a low tier and defined in a high one.
LINK_INPUTS = -Wl,--start-group $^ -Wl,--end-group
# Debian's interpreter, because it is the one that has python3-redis.
PYTHON := /usr/bin/python3
LDLIBS := $(LIBRARY_LDLIBS) $(USER_LDLIBS)

ifeq ($(SYSTEM),Darwin)
include mk/darwin.mk
endif
