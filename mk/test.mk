# Running the tests.

# Neither RocksDB nor libstdc++ is instrumented: what they do for each other looks like a race.
# A server must exit at its first report, because the cluster tests do not search its log.
# The path is absolute, because some tests start servers in other directories.
export TSAN_OPTIONS ?= suppressions='$(CURDIR)/tests/support/tsan.supp':ignore_noninstrumented_modules=1:halt_on_error=1
.PHONY: test unit asan tsan unit-binaries run-unit cluster-test torture compat-test sim
unit-binaries: $(UNIT_TESTS:%=$(BUILD)/tests/%_test)
# As many at once as there are jobs, the longest first; what one prints comes whole at its end.
UNIT_RUNS := $(patsubst %,run-unit-%,$(LONG_TESTS) $(QUICK_TESTS))
.PHONY: $(UNIT_RUNS)
run-unit: unit-binaries
	+@$(AGAIN) --output-sync=target $(UNIT_RUNS)
$(UNIT_RUNS): run-unit-%: $(BUILD)/tests/%_test
	@echo "== $* ($(CONFIG))"
	@$(BUILD)/tests/$*_test --gtest_brief=1
unit: test-deps
	+@$(AGAIN) run-unit

# Both use one optimized build, with assertions on; `make asan` and `make tsan` build their own.
.PHONY: test-all run-test run-test-all
test test-all: SHELL := /bin/bash
test test-all: test-deps
	@mkdir -p $(BUILD)
	+@set -o pipefail; $(AGAIN) run-$@ 2>&1 | tee $(BUILD)/$@.log
	@python3 tools/skips.py $(BUILD)/$@.log
run-test:
	+@$(AGAIN) all run-unit
	$(PYTHON_TEST) tests/project/smoke_test.py -v
.PHONY: quick-test
UNTIMED_RUNS := run-unit-raft run-unit-types
# With jobs of its own, so that it does not take those of the tests in the foreground.
IN_BACKGROUND = MAKEFLAGS= $(AGAIN) -j$(JOBS) --output-sync=target CONFIG=$(CONFIG)
# The client and cluster tests mostly wait. The CPU time that they leave goes to compiling, to the
# unit tests that have no timeouts, and to the goal ALSO if it is given.
OTHER_BUILDS := without-test
run-test-all:
	+@$(AGAIN) all docs-test references $(PRELOADS)
	+@tools/overlap.sh '$(AGAIN) client-tests' \
	  '$(IN_BACKGROUND) $(patsubst %,$(BUILD)/tests/%_test,cluster $(LONG_TESTS)) $(ALSO)'
	+@tools/overlap.sh '$(AGAIN) cluster-test' \
	  '$(IN_BACKGROUND) unit-binaries replay-corpus quick-model $(UNTIMED_RUNS)'
	+@$(AGAIN) --output-sync=target $(filter-out $(UNTIMED_RUNS),$(UNIT_RUNS))
	+@$(AGAIN) all $(OTHER_BUILDS)

# Builds and runs the server without each feature in turn.
.PHONY: without-test
without-test: $(BUILD)/metaStore
	+$(PYTHON_TEST) tests/project/without_test.py -v

# For contributors: the unit tests that take seconds, and the links of the manual.
quick-test: test-deps
	+@$(AGAIN) --output-sync=target $(QUICK_TESTS:%=run-unit-%)
	python3 tests/project/docs_test.py
	python3 tests/project/requests_test.py

.PHONY: client-tests project-test test-random
client-tests:
	+@$(AGAIN) fixtures-test
	+@$(AGAIN) project-test
	+@$(AGAIN) features-test
	+@$(AGAIN) demanding-test
	+@$(AGAIN) compat-test

# It decides the order in which Python iterates over a set of strings.
export PYTHONHASHSEED ?= 1
# Debian's interpreter, because it is the one that has python3-redis.
PYTHON_TEST := METASTORE=$(BUILD)/metaStore PYTHONPATH=tests:tests/compat:tools /usr/bin/python3
project-test: $(BUILD)/metaStore
	$(PYTHON_TEST) tests/project/readme_test.py -v
	$(PYTHON_TEST) tests/project/docs_test.py -v
	$(PYTHON_TEST) tests/project/requests_test.py -v
	$(PYTHON_TEST) tests/project/limits_test.py -v
	$(PYTHON_TEST) tests/project/tools_test.py -v
	$(PYTHON_TEST) tests/project/bench_test.py -v
	$(PYTHON_TEST) tests/project/command_line_test.py -v
	$(PYTHON_TEST) tests/project/monitoring_test.py -v
	$(PYTHON_TEST) tests/project/install_test.py -v

# End-to-end tests, one file per feature. Those that need the current Redis or Valkey are skipped
# where these cannot be installed.
FEATURE_RUNS := $(patsubst tests/features/%_test.py,run-feature-%,$(wildcard tests/features/*_test.py))
.PHONY: features-test $(FEATURE_RUNS)
features-test: $(BUILD)/metaStore
	+@$(AGAIN) references
	+@$(AGAIN) --output-sync=target $(FEATURE_RUNS)
$(FEATURE_RUNS): run-feature-%:
	$(PYTHON_TEST) tests/features/$*_test.py -v
run-feature-stopped_clock: $(BUILD)/tests/stopped_clock.so
run-feature-local_reads run-feature-shard_state: $(BUILD)/tests/shifted_clock.so
run-feature-late_writes: $(BUILD)/tests/hanging_disk.so $(BUILD)/tests/slow_reads.so
run-feature-backlog: $(BUILD)/tests/small_machine.so
$(filter run-feature-slow_disk_%,$(FEATURE_RUNS)): $(BUILD)/tests/slow_reads.so

# `make test-all` uses fixed seeds. This target and `make torture` use new ones, and print them.
RANDOM_SEED = $(shell shuf -i 1-2000000000 -n 1)
test-random: test-deps
	+TEST_SEED=$(RANDOM_SEED) FIRST=$(RANDOM_SEED) $(AGAIN) run-unit
	+SEED=$(RANDOM_SEED) TORTURE_SEED=$(RANDOM_SEED) $(AGAIN) cluster-test
	+PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) project-test
	+SEED=$(RANDOM_SEED) PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) features-test
	+SEED=$(RANDOM_SEED) PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) compat-test

# The simulators for as long as wanted: SEEDS of them from FIRST on. Then every broken
# rule, each until some seed notices it.
SEEDS ?= 100000
FIRST ?= 1
MUTANT_SEEDS ?= 100000
sim: test-deps
	+@$(AGAIN) $(BUILD)/tests/raft_test $(BUILD)/tests/replica_test $(BUILD)/tests/liveness_test
	SEEDS=$(SEEDS) FIRST=$(FIRST) $(BUILD)/tests/liveness_test --gtest_brief=1
	SEEDS=$(SEEDS) FIRST=$(FIRST) $(BUILD)/tests/raft_test --gtest_brief=1 --gtest_filter='RaftSimulatorTest.Invariants*'
	SEEDS=$(SEEDS) FIRST=$(FIRST) $(BUILD)/tests/replica_test --gtest_brief=1 --gtest_filter='*Simulation*'
	MUTANT_SEEDS=$(MUTANT_SEEDS) $(BUILD)/tests/raft_test --gtest_brief=1 --gtest_filter='RaftSimulatorTest.EachRule*'

# The long forms of two feature tests.
.PHONY: shard-test
shard-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	SHARD_BACKUP_LONG=1 $(PYTHON_TEST) tests/features/shard_backup_test.py -v
	SHARD_STREAM_MB=2048 $(PYTHON_TEST) tests/features/shard_move_test.py -v

.PHONY: shard-sim
shard-sim: SEEDS = 1000
shard-sim: test-deps
	+@$(AGAIN) $(BUILD)/tests/shard_simulator_test
	SEEDS=$(SEEDS) FIRST=$(FIRST) SHARDS=$(or $(SHARDS),100) $(BUILD)/tests/shard_simulator_test

# The step counts of AgeingTest at full length.
.PHONY: ageing-test
AGEING_ELEMENTS ?= 10000000
ageing-test: $(BUILD)/tests/replica_test
	AGEING_ELEMENTS=$(AGEING_ELEMENTS) AGEING_OPERATIONS=1000000 $< --gtest_filter='AgeingTest.*'

# Real processes: METASTORE names the binary under test.
# Most of their time these tests wait for processes, so three are run at once.
CLUSTER_SHARDS := 0 1 2
CLUSTER_RUNS := $(CLUSTER_SHARDS:%=run-cluster-%)
.PHONY: $(CLUSTER_RUNS)
cluster-test: $(BUILD)/metaStore $(BUILD)/tests/cluster_test
	+@MAKEFLAGS= $(AGAIN) -j$(words $(CLUSTER_SHARDS)) --output-sync=target CONFIG=$(CONFIG) $(CLUSTER_RUNS)
$(CLUSTER_RUNS): run-cluster-%:
	@GTEST_TOTAL_SHARDS=$(words $(CLUSTER_SHARDS)) GTEST_SHARD_INDEX=$* METASTORE=$(BUILD)/metaStore \
	  $(BUILD)/tests/cluster_test --gtest_brief=1

# Half of the time for the demanding clients, and a tenth for each of the tests with faults: two
# loads, on three and on five nodes, and the clients that retry.
torture: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/cluster_test
	+@TORTURE_SECONDS=$$(( $(or $(MINUTES),10) * 30 )) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) $(AGAIN) demanding-test
	METASTORE=$(BUILD)/metaStore TORTURE_SECONDS=$$(( $(or $(MINUTES),10) * 6 )) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) \
	  $(BUILD)/tests/cluster_test --gtest_filter='TortureTest.*'

# Three shards under faults while their slots move. TORTURE_IO_THREADS overrides the seed's choice.
.PHONY: shard-torture
shard-torture: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/cluster_test
	METASTORE=$(BUILD)/metaStore TORTURE_SECONDS=$$(( $(or $(MINUTES),10) * 60 )) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) \
	  $(BUILD)/tests/cluster_test --gtest_filter='ShardTortureTest.*'

asan tsan: test-deps
	+@$(AGAIN) CONFIG=$@ run-unit replay-corpus
	+@$(AGAIN) CONFIG=$@ cluster-test

# The ordinary cluster tests drive a server with TSan. Without optimization it builds in half the time.
.PHONY: tsan-short tsan-server
tsan-server:
	+@$(AGAIN) CONFIG=tsan0 build/tsan0/metaStore
TSAN_SHORT_TESTS := TortureTest.*ThreeNodes*:PubSubTest.*
tsan-short: test-deps
	+@$(AGAIN) build/release/tests/cluster_test
	+@$(AGAIN) tsan-server
	METASTORE=build/tsan0/metaStore build/release/tests/cluster_test --gtest_brief=1 --gtest_filter='$(TSAN_SHORT_TESTS)'

# The servers that metaStore is compared with, from conda-forge where micromamba can fetch them.
# One that does not run, or has another version, is fetched again.
REFERENCE_redis := 8.8.0
REFERENCE_valkey := 9.1.0
REFERENCE_kvrocks := 2.14.0
# The name of both the package and its program.
PEER_PROGRAM = $(if $(filter kvrocks,$*),$*,$*-server)
.PHONY: references FORCE_REFERENCE
build/peers/%: FORCE_REFERENCE
	@$@/bin/$(PEER_PROGRAM) --version 2>/dev/null | grep -qE '(v=|version )$(REFERENCE_$*) ' || { \
	  rm -rf $@; mkdir -p $(@D); \
	  timeout 300 micromamba create -y -p $(abspath $@) --override-channels -c conda-forge \
	    '$(PEER_PROGRAM)=$(REFERENCE_$*)' >$@.log 2>&1 </dev/null; } || { rm -rf $@; \
	  echo "skip  comparisons with $* $(REFERENCE_$*): micromamba did not install it (see $@.log)"; }
references:
	+@$(AGAIN) build/peers/redis
	+@$(AGAIN) build/peers/valkey
# Without them, the reference is Debian's redis-server.
compat-test: $(BUILD)/metaStore references
	REDIS_SERVER="$${REDIS_SERVER:-$$(ls build/peers/redis/bin/redis-server 2>/dev/null)}" \
	  VALKEY_SERVER="$${VALKEY_SERVER:-$$(ls build/peers/valkey/bin/valkey-server 2>/dev/null)}" \
	  METASTORE=$(BUILD)/metaStore python3 tests/compat/run.py
