# Real client libraries through faults and planned events (tests/clients). It needs npm, micromamba,
# pip and Go 1.26.

# These two need different versions of redis-py, so each has its own environment.
CONDA_CLIENT_redisvl := python=3.13 redisvl=0.16.0 redis-py=7.1.0
CONDA_CLIENT_redis-om := python=3.13 redis-om=0.3.5 redis-py=5.3.0 pydantic=2.13.4
CONDA_CLIENTS := $(patsubst %,build/clients-conda/%/installed,redisvl redis-om)

.PHONY: clients-test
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

# BullMQ and ONCE transactions through SCRIPT KILLs, a leader kill and restarts. It needs npm.
# With CONFIG=asan, it also fails on a sanitizer report.
.PHONY: killed-transactions-test
killed-transactions-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore
	$(PYTHON_TEST) tests/clients/killed_transactions.py $(ARGS)

# BullMQ, Sidekiq, Celery and RQ work off large backlogs on three small nodes, and on Redis. It needs
# npm and micromamba.
.PHONY: outage-test
outage-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/tests/small_machine.so build/peers/redis
	$(PYTHON_TEST) tests/clients/outage.py $(ARGS)

# Random JSON and Bloom commands, compared with Kvrocks. It needs micromamba.
.PHONY: kvrocks-test
kvrocks-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore build/peers/kvrocks
	$(PYTHON_TEST) tests/compat/kvrocks_check.py build/peers/kvrocks/bin/kvrocks $(ARGS)
