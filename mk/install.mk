# Installation and packages (docs/operating/installing.md), and their tests on other systems.

include mk/pgo.mk

.PHONY: install deb dist
SERVER := $(or $(PREBUILT),$(BUILD)/metaStore)
PACKAGED_SERVER := $(or $(PREBUILT),$(PGO_SERVER))
PREFIX ?= /usr/local
SYSCONFDIR ?= $(if $(filter /usr /usr/local,$(PREFIX:/=)),/etc,$(PREFIX)/etc)
DIST_DIR ?= dist
# Not every shell expands the tilde in PREFIX=~/opt.
destination = "$(DESTDIR)$(patsubst ~/%,$(HOME)/%,$(1))"

install: $(SERVER)
	@packaging/install.sh $< $(call destination,$(PREFIX)) $(call destination,$(SYSCONFDIR))

PACKAGING_deb := debhelper
PACKAGING_dist := dpkg-dev patchelf
# One rule installs the packages for both, because apt cannot run twice at once.
.PHONY: package-inputs
package-inputs:
	$(call install_packages,$(BUILD_PACKAGES) $(foreach goal,$(MAKECMDGOALS),$(PACKAGING_$(goal))))
	+@$(AGAIN) $(PACKAGED_SERVER)
## deb, dist: Builds a Debian package or a self-contained tarball in dist/, with PGO unless PGO=0.
deb dist: package-inputs
	@packaging/make_$@.sh $(PACKAGED_SERVER) "$(DIST_DIR)"

## image: Builds the container image with DOCKER (docker), and saves it in dist/.
.PHONY: image
DOCKER ?= docker
image:
	$(DOCKER) build -t metastore -f deploy/Dockerfile --build-arg PGO=$(PGO) .
	mkdir -p "$(DIST_DIR)" && $(DOCKER) save metastore > "$(DIST_DIR)/metastore-image.tar"

# These need root and the network. PLATFORM_DIR keeps their Debian roots and build trees.
PLATFORM_DIR ?= build/platform
DEBIAN13_GOALS ?= test
PLATFORM := PLATFORM_DIR="$(PLATFORM_DIR)" tests/platform/run.sh
CLAIM_PLATFORM_DIR := tools/claim_directory.sh PLATFORM_DIR "$(PLATFORM_DIR)"
.PHONY: platform-deps package-test deb-test dist-test git-install-test
.PHONY: platform-test debian13-test rocksdb11-test snapshot-exchange-test
platform-deps:
	@$(CLAIM_PLATFORM_DIR)
	$(call install_packages,$(BUILD_PACKAGES) $(TEST_PACKAGES) debootstrap git iproute2 lintian patchelf \
	  systemd systemd-container)

## package-test: Installs the package, the tarball and a git clone in clean Debian roots, and the
##   tarball also in an empty one. It needs root.
package-test:
	+@set -e; for check in deb dist git-install; do $(AGAIN) $$check-test; done
deb-test dist-test: %-test: platform-deps
	+@$(AGAIN) package-inputs
	$(PLATFORM) $* $(PACKAGED_SERVER)
git-install-test: platform-deps
	$(PLATFORM) git_install

## platform-test: Builds and tests on Debian 13 and against RocksDB 11. It needs root.
platform-test:
	+@set -e; for check in debian13 rocksdb11 snapshot-exchange; do $(AGAIN) $$check-test; done
debian13-test: platform-deps
	$(PLATFORM) debian13 $(DEBIAN13_GOALS)
rocksdb11-test: platform-deps
	$(PLATFORM) rocksdb11
# Uses the servers that the two targets above have built.
snapshot-exchange-test: $(SERVER)
	@$(CLAIM_PLATFORM_DIR)
	$(PLATFORM) snapshot_exchange $<

## conda-test: Builds with conda-forge's current clang and libraries and upstream's Lua, and runs
##   `make test`. It needs micromamba.
.PHONY: conda-test
conda-test:
	@$(CLAIM_PLATFORM_DIR)
	$(call install_packages,g++ git pkgconf libhnswlib-dev libstemmer-dev)
	PLATFORM_DIR="$(PLATFORM_DIR)" tests/platform/conda_build.sh
