# The Debian packages that each job needs.

BUILD_PACKAGES := g++ make pkgconf procps python3 librocksdb-dev libgflags-dev libsnappy-dev liblz4-dev libzstd-dev \
	libbz2-dev zlib1g-dev libevent-dev libspdlog-dev libfmt-dev \
	libprotobuf-dev protobuf-compiler libjemalloc-dev libxxhash-dev libssl-dev \
	liblua5.1-0-dev libisal-dev liblzf-dev libmpfr-dev libsleef-dev libcli11-dev rapidjson-dev \
	libhnswlib-dev libstemmer-dev libutf8proc-dev
# What `make test` runs: the unit tests, their linker, and the clients of the smoke test.
UNIT_PACKAGES := libgtest-dev libgmock-dev libhiredis-dev mold redis-tools python3-redis curl
TEST_PACKAGES := $(UNIT_PACKAGES) redis-server python3-rq python3-celery ruby-sidekiq openssl strace \
	golang-go golang-gopkg-redis.v5-dev python3-jsonschema git debhelper patchelf spin valgrind \
	php-cli php-redis php-predis ruby-redis ccache
BENCH_PACKAGES := libbenchmark-dev python3-matplotlib python3-numpy
LINT_PACKAGES := clang-14 clang-format-14 clang-tidy-14 libclang-rt-14-dev flake8 mypy
SUDO := $(shell [ "$$(id -u)" = 0 ] || echo sudo)

# Installs what is missing of the packages given, and asks no network when nothing is.
# Without apt it lists what the build lacks.
define install_packages
	@if [ $(SYSTEM) != Linux ] || ! command -v apt-get >/dev/null; then $(check_libraries); exit 0; fi; \
	missing=$$(dpkg-query -W -f='$${Package} $${db:Status-Status}\n' $(1) 2>&1 \
	  | grep -v ' installed$$' | sed -n 's/^dpkg-query: no packages found matching //p; s/ .*//p' | sort -u); \
	if [ -n "$$missing" ]; then \
	  echo "installing: $$missing"; \
	  $(SUDO) tools/apt_get.sh update -q && \
	  $(SUDO) tools/apt_get.sh install -q -y --no-install-recommends $$missing; \
	fi
endef
.PHONY: deps unit-deps test-deps bench-deps lint-deps
## deps: Installs the packages that the build needs.
deps:
	$(call install_packages,$(BUILD_PACKAGES))
unit-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(UNIT_PACKAGES) $(if $(filter portable,$(CONFIG)),clang-14))
## test-deps: Installs the packages of all tests. Debian starts its redis-server on port 6379; stop
##   that before `make run`.
test-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(TEST_PACKAGES))
bench-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(BENCH_PACKAGES))
lint-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(TEST_PACKAGES) $(BENCH_PACKAGES) $(LINT_PACKAGES))

# Installs into the environment $(1), which may be the user's: `micromamba create -y` would erase it.
conda_install = micromamba $(if $(wildcard $(1)/conda-meta),install,create) -q -y -p $(1) \
  --override-channels -c conda-forge
