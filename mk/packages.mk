# The Debian packages that each job needs.

BUILD_PACKAGES := g++ make librocksdb-dev libgflags-dev libsnappy-dev liblz4-dev libzstd-dev \
	libbz2-dev zlib1g-dev libevent-dev libspdlog-dev libfmt-dev \
	libprotobuf-dev protobuf-compiler libjemalloc-dev libxxhash-dev libssl-dev \
	liblua5.1-0-dev libisal-dev liblzf-dev
TEST_PACKAGES := libgtest-dev libgmock-dev libhiredis-dev redis-tools redis-server python3 \
	python3-redis python3-rq python3-celery ruby-sidekiq curl strace procps mold \
	golang-go golang-gopkg-redis.v5-dev
BENCH_PACKAGES := libbenchmark-dev python3-matplotlib
LINT_PACKAGES := clang-14 clang-format-14 clang-tidy-14 libclang-rt-14-dev flake8 mypy
SUDO := $(shell [ "$$(id -u)" = 0 ] || echo sudo)

# Installs what is missing of the packages given, and asks no network when nothing is.
define install_packages
	@missing=$$(dpkg-query -W -f='$${Package} $${db:Status-Status}\n' $(1) 2>&1 \
	  | grep -v ' installed$$' | sed -n 's/^dpkg-query: no packages found matching //p; s/ .*//p' | sort -u); \
	if [ -n "$$missing" ]; then \
	  echo "installing: $$missing"; \
	  $(SUDO) apt-get update -q && \
	  $(SUDO) env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends $$missing; \
	fi
endef
.PHONY: deps test-deps bench-deps lint-deps
deps:
	$(call install_packages,$(BUILD_PACKAGES))
test-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(TEST_PACKAGES))
bench-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(BENCH_PACKAGES))
lint-deps:
	$(call install_packages,$(BUILD_PACKAGES) $(TEST_PACKAGES) $(BENCH_PACKAGES) $(LINT_PACKAGES))

# Plain `make` installs nothing, so it reports what is missing before it compiles. It asks the
# compiler rather than dpkg, because the libraries may have been installed in another way.
REQUIRED_HEADERS := rocksdb/db.h gflags/gflags.h snappy.h lz4.h zstd.h bzlib.h zlib.h \
	event2/event.h spdlog/spdlog.h fmt/core.h google/protobuf/message.h jemalloc/jemalloc.h \
	xxhash.h openssl/ssl.h lua5.1/lua.h isa-l/crc.h liblzf/lzf.h
$(BUILD)/packages.ok:
	@missing=$$(for program in $(firstword $(CXX)) protoc; do \
	    command -v $$program >/dev/null || echo $$program; done; \
	  for header in $(REQUIRED_HEADERS); do \
	    printf '#if !__has_include(<%s>)\n%s\n#endif\n' $$header $$header; \
	  done | $(CXX) $(CPPFLAGS) -E -P -x c++ - 2>/dev/null); \
	if [ -n "$$(echo $$missing)" ]; then \
	  echo "Cannot build metaStore; not installed:" $$missing >&2; \
	  echo "Run 'make deps' to install the Debian packages, then run 'make' again." >&2; exit 1; \
	fi
	@mkdir -p $(@D) && touch $@
