# metaStore. `make help` lists the targets; `make run` and `make test` need nothing else first.
#
# The rules are in mk/, one file per job. Objects live in build/<configuration>/, so the
# configurations never mix.

ifeq ($(filter output-sync,$(.FEATURES)),)
$(error This needs GNU make 4 or newer. On macOS, run 'brew install make' and use gmake)
endif

# PORTABLE=1 builds on Linux what other systems get (src/base/os/platform.h).
CONFIG ?= $(if $(filter 1,$(PORTABLE)),portable,release)
SYSTEM := $(shell uname -s)
BUILD := build/$(CONFIG)
JOBS := $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
ifeq ($(filter -j%,$(MAKEFLAGS))$(MAKELEVEL),0)
MAKEFLAGS += -j$(JOBS)
endif
# What needs a set-up first calls make again, so that the compiler is there when rules are read.
AGAIN := $(MAKE) --no-print-directory

.DEFAULT_GOAL := all
.PHONY: clean

# The rules depend on what is installed, so in `make deps all` each goal gets a make of its own.
ifneq ($(and $(filter deps test-deps lint-deps,$(MAKECMDGOALS)),$(word 2,$(MAKECMDGOALS))),)
.PHONY: $(MAKECMDGOALS) in-turn
$(MAKECMDGOALS): in-turn; @:
in-turn:
	+@set -e; for goal in $(MAKECMDGOALS); do $(AGAIN) $$goal; done
else
include mk/cache.mk mk/toolchain.mk mk/packages.mk mk/build.mk mk/lua.mk mk/run.mk mk/docs.mk mk/help.mk
include mk/test_build.mk mk/fuzz.mk mk/test.mk mk/upgrade.mk mk/demanding.mk mk/bench.mk mk/lint.mk
include mk/clients.mk mk/migrate.mk mk/first_day.mk mk/model.mk mk/instructions.mk
include mk/arm64.mk mk/install.mk mk/monitoring.mk mk/deploy.mk mk/backup.mk mk/transfer.mk
include mk/guest.mk mk/release.mk mk/portable.mk

# dist/ may also hold files of the user.
clean:
	rm -rf build
	rm -f metaStore dist/metastore_[0-9]*_*.deb dist/metastore-[0-9]*-linux-*.tar.gz dist/metastore-image.tar
	@rmdir dist 2>/dev/null || true

-include $(shell find $(BUILD) -name '*.d' 2>/dev/null)
# Last, because it may stop $(shell) from running commands.
include mk/progress.mk
endif
