# Real client libraries through faults and planned events (tests/clients).

# These two need different versions of redis-py, so each has its own environment.
CONDA_CLIENT_redisvl := python=3.13 redisvl=0.16.0 redis-py=7.1.0
CONDA_CLIENT_redis-om := python=3.13 redis-om=0.3.5 redis-py=5.3.0 pydantic=2.13.4
CONDA_CLIENTS := $(patsubst %,build/clients-conda/%/installed,redisvl redis-om)

.PHONY: clients-test
## clients-test: Runs current client libraries through a leader kill, slot moves, hangs, partitions
##   and transfers. It needs npm, micromamba, pip and Go 1.26.
clients-test: test-deps build/clients/installed $(CONDA_CLIENTS) build/clients-pip/installed \
  build/clients-go/writers
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/clients/run.py $(ARGS)

build/clients/installed: tests/clients/package.json tests/clients/package-lock.json
	mkdir -p $(@D)
	cp $^ $(@D)
	cd $(@D) && npm ci --no-audit --no-fund --ignore-scripts
	touch $@

build/clients-conda/%/installed: mk/clients.mk
	rm -rf $(@D)
	micromamba create -q -y -p $(abspath $(@D)) --override-channels -c conda-forge $(CONDA_CLIENT_$*)
	touch $@

build/clients-pip/installed: mk/clients.mk
	rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --target $(@D) redis==8.2.1 async-timeout==5.0.1
	touch $@

build/clients-go/writers: $(wildcard tests/clients/programs/go_writers/*)
	cd $(<D) && go build -o $(abspath $@)

.PHONY: killed-transactions-test
## killed-transactions-test: Runs BullMQ and ONCE through SCRIPT KILLs, crashes and restarts. Every
##   counter must be exact. It needs npm. With CONFIG=asan, a sanitizer report fails it.
killed-transactions-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/clients/killed_transactions.py $(ARGS)

.PHONY: outage-test
## outage-test: Lets four job queues work off backlogs of 60 MB on three nodes of 512 MB, and on
##   Redis. Every job must run once. It needs npm and micromamba.
outage-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/small_machine.so build/peers/redis
	$(PYTHON_TEST) tests/clients/outage.py $(ARGS)

.PHONY: kvrocks-test
## kvrocks-test: Compares random JSON and Bloom commands with Kvrocks. It covers only RESP2, `$`
##   paths and the basic BF commands, and no error texts. It needs micromamba.
kvrocks-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore build/peers/kvrocks
	$(PYTHON_TEST) tests/compat/kvrocks_check.py build/peers/kvrocks/bin/kvrocks $(ARGS)
