# Real client libraries through faults and planned events (tests/clients).

# These two need different versions of redis-py, so each has its own environment.
CONDA_CLIENT_redisvl := python=3.13 redisvl=0.16.0 redis-py=7.1.0
CONDA_CLIENT_redis-om := python=3.13 redis-om=0.3.5 redis-py=5.3.0 pydantic=2.13.4
CONDA_CLIENTS := $(patsubst %,build/clients-conda/%/installed,redisvl redis-om)

MATRIX := tests/clients/matrix
MATRIX_PROGRAMS := $(addprefix build/matrix/,go/matrix java/Matrix.class node/installed \
  rust/debug/matrix) build/clients-pip/installed

.PHONY: clients-test
## clients-test: Runs current client libraries through kills, hangs, partitions, transfers, restarts
##   and slot moves. It needs HAProxy, Maven, Cargo, npm, micromamba, pip and Go 1.26.
##   ARGS="matrix --help" shows how to run a part of the failover matrix.
clients-test: test-deps $(MATRIX_PROGRAMS) $(if $(filter matrix,$(firstword $(ARGS))),, \
  build/clients/installed $(CONDA_CLIENTS) build/clients-go/writers build/clients-upstash/installed)
	+@$(AGAIN) $(BUILD)/metaStore $(if $(filter redis,$(ARGS)),build/peers/redis)
	REDIS_SERVER=build/peers/redis/bin/redis-server $(PYTHON_TEST) tests/clients/run.py $(ARGS)

build/matrix/go/matrix: $(wildcard $(MATRIX)/go/*)
	cd $(<D) && go build -o $(abspath $@)

build/matrix/java/lib: $(MATRIX)/java/pom.xml
	rm -rf $@
	mvn -q -B -f $< org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
	  -DoutputDirectory=$(abspath $@)

build/matrix/java/Matrix.class: $(wildcard $(MATRIX)/java/*.java) build/matrix/java/lib
	javac -cp '$(@D)/lib/*' -d $(@D) $(filter %.java,$^)

build/matrix/rust/debug/matrix: $(wildcard $(MATRIX)/rust/Cargo.* $(MATRIX)/rust/src/*)
	cargo build -q --locked --manifest-path $(MATRIX)/rust/Cargo.toml --target-dir build/matrix/rust
	touch $@

build/matrix/node/installed: $(MATRIX)/node/package.json $(MATRIX)/node/package-lock.json
	$(npm_install)

build/clients/installed: tests/clients/package.json tests/clients/package-lock.json
	$(npm_install)

define npm_install
	mkdir -p $(@D)
	cp $^ $(@D)
	cd $(@D) && npm ci --no-audit --no-fund --ignore-scripts
	touch $@
endef

build/clients-conda/%/installed: mk/clients.mk
	rm -rf $(@D)
	micromamba create -q -y -p $(abspath $(@D)) --override-channels -c conda-forge $(CONDA_CLIENT_$*)
	touch $@

build/clients-pip/installed: $(MATRIX)/python/requirements.txt
	$(pip_install)

build/clients-upstash/installed: tests/clients/requirements.txt
	$(pip_install)

define pip_install
	rm -rf $(@D)
	/usr/bin/python3 -m pip install -q --target $(@D) -r $<
	touch $@
endef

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

.PHONY: stand-in-test
## stand-in-test: Starts the server as redis-server with pytest-redis, redis-memory-server and
##   tempredis, and runs a real project's tests against it. It needs npm and Go.
stand-in-test: test-deps
	$(call install_packages,python3-venv)
	+@$(AGAIN) $(BUILD)/metaStore
	tests/stand_in/run.sh $(BUILD)/metaStore build/stand-in
