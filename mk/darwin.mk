# What differs on macOS. `make macos-check` uses these rules with a cross-compiler, and they have
# never run on a Mac.

HOMEBREW_PACKAGES := make pkgconf python llvm rocksdb libevent spdlog fmt protobuf xxhash openssl@3 isa-l \
	liblzf mpfr sleef cli11 rapidjson utf8proc snowball googletest hiredis redis
INSTALL_ADVICE := Run: brew install $(HOMEBREW_PACKAGES)\nHomebrew lacks the headers of hnswlib: set \
	HNSWLIB to a copy of its source (docs/operating/installing.md).
HOMEBREW ?= /opt/homebrew

# _XOPEN_SOURCE declares ucontext, and changes the size of its type, so every file needs it.
SYSTEM_CPPFLAGS := -D_XOPEN_SOURCE=700 -D_DARWIN_C_SOURCE -isystem $(HOMEBREW)/include \
	$(if $(HNSWLIB),-isystem $(HNSWLIB:~/%=$(HOME)/%))
CPPFLAGS += $(SYSTEM_CPPFLAGS)
CXXFLAGS := $(filter-out -fno-plt,$(CXXFLAGS))
# ucontext is deprecated there, and has no successor.
CXXFLAGS += -Wno-deprecated-declarations
LDFLAGS += -L$(HOMEBREW)/lib
TEST_LDFLAGS :=
# The linker searches all archives until it finds nothing new.
LINK_INPUTS = $^
# Apple's tools have no objcopy (tools/hook_lua.sh).
OBJCOPY ?= $(HOMEBREW)/opt/llvm/bin/llvm-objcopy
SYMBOL_PREFIX := _
PYTHON := python3
# These tests need /proc, /dev/full, glibc or Linux's system calls.
LEFT_OUT := $(addprefix tests/,base/task_pool_test.cc disk/spill_file_test.cc engine/overlay_test.cc \
	engine/record_cache_test.cc replica/failing_disk.cc replica/roles/log_role_test.cc \
	replica/storage_fault_test.cc script/arena_space_test.cc)

.PHONY: homebrew-packages
homebrew-packages:
	@echo $(HOMEBREW_PACKAGES)
