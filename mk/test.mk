# Running the tests.

# Neither RocksDB nor libstdc++ is instrumented: what they do for each other looks like a race.
# A server must exit at its first report, because the cluster tests do not search its log.
# The path is absolute, because some tests start servers in other directories.
export TSAN_OPTIONS ?= suppressions='$(CURDIR)/tests/support/tsan.supp':ignore_noninstrumented_modules=1:halt_on_error=1
# Loading symbols for its first suppressed race stops a node for seconds, which causes an election.
# A report therefore has offsets, which `addr2line -fCi -e build/tsan/metaStore` translates.
cluster-test tsan-short: TSAN_OPTIONS := $(TSAN_OPTIONS):symbolize=0
# It decides the order in which Python iterates over a set of strings.
export PYTHONHASHSEED ?= 1
PYTHON_TEST := METASTORE=$(BUILD)/metaStore PYTHONPATH=tests:tests/compat:tools $(PYTHON)
# The tests that are left to `make long-test`, and a filter for all others.
LONG_NAMES := $(shell sed 's/\#.*//' tests/long_tests.txt 2>/dev/null)
SHORT_FILTER := GTEST_FILTER='-$(subst $() *,:*,$(LONG_NAMES:%=*%*))'

.PHONY: test run-test unit quick-test unit-binaries run-unit asan tsan torture sim
test: SHELL := /bin/bash
test: unit-deps
	@mkdir -p $(BUILD)
	+@set -o pipefail; $(AGAIN) run-test 2>&1 | tee $(BUILD)/test.log
	@python3 tools/skips.py $(BUILD)/test.log
run-test:
ifdef ONLY
	+@MAKE=$(MAKE) $(PYTHON_TEST) -m runner.by_name $(BUILD) '$(ONLY)'
else
	+@$(AGAIN) all run-unit
	$(PYTHON_TEST) tests/project/smoke_test.py -v
endif
run-feature-%: test-deps
	+@$(AGAIN) test ONLY=tests/features/$*_test.py

## unit: Runs the tests that start no server.
unit: unit-deps
	+@$(AGAIN) run-unit
## quick-test: Runs the short unit tests and checks the links of the manual.
quick-test: unit-deps
	+@$(AGAIN) --output-sync=target $(QUICK_TESTS:%=run-unit-%)
	$(PYTHON_TEST) tests/project/docs_test.py
	$(PYTHON_TEST) tests/project/requests_test.py
	$(PYTHON_TEST) tests/project/source_names_test.py
unit-binaries: $(UNIT_TESTS:%=$(BUILD)/tests/%_test)
# As many at once as there are jobs, the longest first; what one prints comes whole at its end.
UNIT_RUNS := $(patsubst %,run-unit-%,$(LONG_TESTS) $(QUICK_TESTS))
.PHONY: $(UNIT_RUNS)
run-unit: unit-binaries
	+@$(AGAIN) --output-sync=target $(UNIT_RUNS)
$(UNIT_RUNS): run-unit-%: $(BUILD)/tests/%_test
	@echo "== $* ($(CONFIG))"
	@$(SHORT_FILTER) $(BUILD)/tests/$*_test --gtest_brief=1

# tools/runner/suite.py has the stages. ALSO names goals to make in the CPU time that the tests
# leave, and LAST those that need an idle machine.
TESTS_AT_ONCE ?= $(shell echo $$(( $(JOBS) + 1 )))
SUITE := $(SHORT_FILTER) $(PYTHON_TEST) -m runner.suite --build $(BUILD) --tests-at-once $(TESTS_AT_ONCE)
STAGES := $(addsuffix -test,cluster features project fixtures compat demanding manual)
.PHONY: test-all $(STAGES)
test-all: test-deps
	@$(SUITE) --also $(ALSO) --last $(LAST)
## cluster-test: Runs real processes with crashes, pauses, resource exhaustion and misbehaving
##   clients.
## features-test: Runs tests/features/*_test.py. `make run-feature-NAME` runs one of these files.
## project-test: Runs the commands of the README and the tour, and checks the manual, the metrics
##   and the tools.
## fixtures-test: Opens the data directories, backups and archives that each release has written.
## compat-test: Runs client libraries and job queues, and compares replies with Redis and Valkey.
## demanding-test: Runs large pipelines, slow readers, endless scripts and TTL storms.
## manual-test: Runs the checks of `make test-all` that read the manual.
$(STAGES): %-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(filter %/$*_test,$(BUILD)/tests/cluster_test)
	@$(SUITE) --stages $*

.PHONY: long-test without-test
## long-test: Runs the tests in tests/long_tests.txt, which the other targets leave out.
long-test: test-deps
	+@$(AGAIN) references
	+@set -e; for name in $(LONG_NAMES); do $(AGAIN) test ONLY=$$name; done
## without-test: Builds and runs the server without each feature in turn, and with the example
##   feature.
without-test: $(BUILD)/metaStore
	+$(PYTHON_TEST) tests/project/without_test.py -v

.PHONY: test-random
# `make test-all` uses fixed seeds. This target and `make torture` use new ones, and print them.
RANDOM_SEED = $(shell shuf -i 1-2000000000 -n 1)
## test-random: Runs the unit, cluster, project, feature and client tests with new seeds.
test-random: test-deps
	+TEST_SEED=$(RANDOM_SEED) FIRST=$(RANDOM_SEED) $(AGAIN) run-unit
	+SEED=$(RANDOM_SEED) TORTURE_SEED=$(RANDOM_SEED) $(AGAIN) cluster-test
	+PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) project-test
	+SEED=$(RANDOM_SEED) PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) features-test
	+SEED=$(RANDOM_SEED) PYTHONHASHSEED=$(RANDOM_SEED) $(AGAIN) compat-test

SEEDS ?= 100000
FIRST ?= 1
# A seed of the replica simulators takes seconds, and one of the others a fraction of a second.
REPLICA_SEEDS ?= $(SEEDS)
MUTANT_SEEDS ?= 100000
## sim: Runs the simulators for SEEDS (100000) seeds from FIRST, and then with each planted fault.
sim: unit-deps
	+@$(AGAIN) $(BUILD)/tests/raft_test $(BUILD)/tests/replica_test $(BUILD)/tests/liveness_test \
	  $(BUILD)/tests/crossing_test
	VARIANTS=16 $(BUILD)/tests/crossing_test --gtest_brief=1
	SEEDS=$(SEEDS) FIRST=$(FIRST) $(BUILD)/tests/liveness_test --gtest_brief=1
	SEEDS=$(SEEDS) FIRST=$(FIRST) $(BUILD)/tests/raft_test --gtest_brief=1 --gtest_filter='RaftSimulatorTest.Invariants*'
	SEEDS=$(REPLICA_SEEDS) FIRST=$(FIRST) $(BUILD)/tests/replica_test --gtest_brief=1 --gtest_filter='*Simulation*'
	MUTANT_SEEDS=$(MUTANT_SEEDS) $(BUILD)/tests/raft_test --gtest_brief=1 --gtest_filter='RaftSimulatorTest.EachRule*'

.PHONY: repair-test
## repair-test: Flips bits in state files under load until DAMAGES (200) have been repaired.
repair-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	DAMAGES=$(or $(DAMAGES),200) SEED=$(or $(SEED),$(RANDOM_SEED)) \
	  $(PYTHON_TEST) tests/features/self_repair_test.py RandomDamageTest

.PHONY: configuration-test
## configuration-test: Compares users and options with a model for SEEDS (20) new seeds of STEPS
##   (200) edits, commands, joins, repairs and restores.
configuration-test: SEEDS = 20
configuration-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	SEED=$(or $(SEED),$(RANDOM_SEED)) SEEDS=$(SEEDS) STEPS=$(or $(STEPS),200) \
	  $(PYTHON_TEST) tests/features/configuration_model_test.py

.PHONY: disk-crossing-test
## disk-crossing-test: Removes each kind of data in each way, on a full disk and on a quiet node.
disk-crossing-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	CELLS='$(or $(CELLS),all)' $(PYTHON_TEST) tests/features/disk_crossing_test.py

.PHONY: shard-test
## shard-test: Restores a backup to every entry of a slot move, and moves a busy stream of 2 GB.
shard-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	SHARD_BACKUP_LONG=1 $(PYTHON_TEST) tests/features/shard_backup_test.py -v
	SHARD_STREAM_MB=2048 $(PYTHON_TEST) tests/features/shard_move_test.py -v

.PHONY: shard-sim
## shard-sim: Runs the shard simulator for SEEDS (1000) seeds from FIRST, and with SHARDS (100)
##   shards.
shard-sim: SEEDS = 1000
shard-sim: unit-deps
	+@$(AGAIN) $(BUILD)/tests/shard_simulator_test
	SEEDS=$(SEEDS) FIRST=$(FIRST) SHARDS=$(or $(SHARDS),100) $(BUILD)/tests/shard_simulator_test

.PHONY: ageing-test
# The test fills 20 large collections and ages 48 in all. With 10 million elements and a million
# operations, that takes hours. `make bench-scale` measures ageing at that size.
AGEING_ELEMENTS ?= 1000000
AGEING_OPERATIONS ?= 250000
## ageing-test: Counts steps after AGEING_OPERATIONS (250000) on collections of up to
##   AGEING_ELEMENTS (1000000).
ageing-test: $(BUILD)/tests/replica_test
	AGEING_ELEMENTS=$(AGEING_ELEMENTS) AGEING_OPERATIONS=$(AGEING_OPERATIONS) \
	  $< --gtest_filter='AgeingTest.*'

TORTURE_TIME = $(shell echo $$(( $(or $(MINUTES),10) * 60 )))
# Half of the time for the demanding clients, and a tenth for each of the tests with faults: two
# loads, on three and on five nodes, and the clients that retry.
## torture: Runs demanding clients and then random faults for MINUTES (10), with a new seed.
torture: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/cluster_test
	+@TORTURE_SECONDS=$$(( $(TORTURE_TIME) / 2 )) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) $(AGAIN) demanding-test
	METASTORE=$(BUILD)/metaStore TORTURE_SECONDS=$$(( $(TORTURE_TIME) / 10 + 1 )) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) \
	  $(BUILD)/tests/cluster_test --gtest_filter='TortureTest.*'

# Three shards under faults while their slots move. TORTURE_IO_THREADS overrides the seed's choice.
.PHONY: shard-torture
## shard-torture: Inflicts random faults on three shards while their slots move, for MINUTES (10).
shard-torture: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/cluster_test
	METASTORE=$(BUILD)/metaStore TORTURE_SECONDS=$(TORTURE_TIME) \
	  TORTURE_SEED=$(or $(TORTURE_SEED),$(RANDOM_SEED)) \
	  $(BUILD)/tests/cluster_test --gtest_filter='ShardTortureTest.*'

## asan, tsan: Runs the unit and cluster tests and the fuzz corpora under sanitizers.
asan tsan: test-deps
	+@$(AGAIN) CONFIG=$@ run-unit replay-corpus
	+@$(AGAIN) CONFIG=$@ cluster-test

# The ordinary cluster tests drive a server with TSan. Without optimization it builds in half the time.
.PHONY: tsan-short tsan-server
tsan-server:
	+@$(AGAIN) CONFIG=tsan0 build/tsan0/metaStore
TSAN_SHORT_TESTS := TortureTest.*ThreeNodes*:PubSubTest.*
## tsan-short: Runs the torture tests on three nodes and the Pub/Sub tests against a server with
##   TSan.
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
## references: Installs the current Redis and Valkey into build/peers with micromamba.
references:
	+@$(AGAIN) build/peers/redis
	+@$(AGAIN) build/peers/valkey
