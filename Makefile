# metaStore. `make help` lists the targets; `make run` and `make test` need nothing else first.
#
# The rules are in mk/, one file per job. Objects live in build/<configuration>/, so the
# configurations never mix.

CONFIG ?= release
BUILD := build/$(CONFIG)
JOBS := $(shell nproc)
ifeq ($(filter -j%,$(MAKEFLAGS))$(MAKELEVEL),0)
MAKEFLAGS += -j$(JOBS)
endif
# What needs a set-up first calls make again, so that the compiler is there when rules are read.
AGAIN := $(MAKE) --no-print-directory

.DEFAULT_GOAL := all
.PHONY: clean help

include mk/toolchain.mk mk/packages.mk mk/build.mk mk/run.mk mk/docs.mk
include mk/test_build.mk mk/fuzz.mk mk/test.mk mk/upgrade.mk mk/demanding.mk mk/bench.mk mk/lint.mk
include mk/clients.mk mk/migrate.mk mk/first_day.mk mk/model.mk
include mk/lua.mk mk/arm64.mk mk/install.mk mk/monitoring.mk mk/deploy.mk mk/backup.mk mk/transfer.mk

clean:
	rm -rf build dist metaStore

help:
	@echo "make               build ./metaStore (release: -O2, assertions on)"
	@echo "make run           install missing packages, build, run one node on defaults (ARGS=...)"
	@echo "make test          install missing packages, build, run the tests that CI runs"
	@echo "make deps          install the packages the build needs"
	@echo "make cluster       three nodes on this machine; make stop-cluster stops them"
	@echo "make shards        three shards of one node on this machine; make stop-cluster stops them"
	@echo "make demo          cut off the primary of Redis + Sentinel and of metaStore; count lost writes"
	@echo "make quick-test    the short unit tests and the links of the manual"
	@echo "make unit          the tests that start no processes"
	@echo "make cluster-test  real processes with crashes, pauses and misbehaving clients"
	@echo "make features-test import, backups, eviction, locks and the change stream, end to end"
	@echo "make compat-test   client libraries, job queues and comparisons with Redis and Valkey"
	@echo "make clients-test  GLIDE, redis-om, LangGraph and other libraries through a leader kill"
	@echo "make kvrocks-test  random JSON and Bloom commands, compared with Kvrocks"
	@echo "make asan, tsan    unit and cluster tests under sanitizers"
	@echo "make test-random   unit, cluster and client tests with new random seeds"
	@echo "make upgrade-test  build the three releases and upgrade three nodes from each under load"
	@echo "make browser-test  the status page in Chromium"
	@echo "make alerts-test   the alert rules and dashboard queries, with promtool"
	@echo "make arm64-test    cross-build for arm64; golden logs and a mixed cluster under qemu-user"
	@echo "make deploy-test   lint and render deploy/, and run the result in namespaces"
	@echo "make migrate-test  metaStore migrate from Sentinel and Redis Cluster, under load"
	@echo "make first-day-test the first-day page on three systems under systemd-nspawn"
	@echo "make object-storage-test  backups through rclone to a local SeaweedFS, and back"
	@echo "make torture       real processes under every fault and demanding clients for MINUTES (10)"
	@echo "make shard-torture three shards under faults while their slots move, for MINUTES (10)"
	@echo "make shard-sim     slot moves in the simulator for SEEDS (1000), and the traffic of 100 shards"
	@echo "make demanding-test  large pipelines, slow readers, endless scripts and TTL storms"
	@echo "make acceptance-test a million keys and 50,000 BullMQ jobs through a script kill and a crash"
	@echo "make progress-test BullMQ on distant nodes with slow disks, through a long script and a crash"
	@echo "make sim           the simulators for SEEDS seeds (100000), then every broken rule"
	@echo "make model         check the Spin models of the slot move, and their planted faults"
	@echo "make ageing-test   step counts after a million operations on 10 million elements"
	@echo "make fuzz          every fuzzer for FUZZ_SECONDS (60)"
	@echo "make bench         every published figure, into docs/bench/results.md (ARGS=--help)"
	@echo "make bench-scale   collections beyond the caches, long trims, ageing at 10 million elements"
	@echo "make bench-etcd    SET, GET, lock cycles and watch latency next to etcd"
	@echo "make soak          20 minutes of churn, with plots of throughput, p99, memory and disk"
	@echo "make bench-live-import  throughput of REPLICAOF, and the pause at cutover"
	@echo "make bench-shards  the pause, speed and cost of slot moves; scaling with shards"
	@echo "make bench-script-limit  what script-steps allows, next to what Redis runs in 5 s"
	@echo "make bench-storage bytes written, reads beyond the caches, restart; next to RocksDB's db_bench"
	@echo "make bench-eviction hit ratio next to Redis; throughput while evicting"
	@echo "make microbench    what parsing, the log, apply, reads and replies cost alone"
	@echo "make docs          regenerate the command and option references and conf/metastore.conf"
	@echo "make rdb-fixtures  have Redis and Valkey write the RDB and AOF files of the tests again"
	@echo "make format        apply clang-format"
	@echo "make lint          clang-format, clang-tidy, thread safety, flake8 and mypy on new files"
	@echo "make lint-all      also clang-format and clang's warnings on all other files"
	@echo "make install       to PREFIX (/usr/local); keeps an existing configuration"
	@echo "make deb, dist     a Debian package, a self-contained tarball; both in dist/"
	@echo "make package-test  the package, the tarball and a git clone, each in a clean Debian root"
	@echo "make platform-test build and test on Debian 13 and against RocksDB 11"
	@echo "make clean         remove what was built"

-include $(shell find $(BUILD) -name '*.d' 2>/dev/null)
