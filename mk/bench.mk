# The benchmarks.

.PHONY: bench microbench

# The load tools: ours, and one for etcd, which is compared where Debian's packages of it can be had. And
# a server that does no more than write and replicate.
ETCD_PACKAGES := etcd-server golang-go golang-etcd-server-dev
$(addprefix $(BUILD)/bench/,load callers bare majority_proxy): %: %.o
	@$(CXX) -o $@ $<
$(BUILD)/bench/own_disk.so: bench/own_disk.cc
	@mkdir -p $(@D)
	@$(CXX) -std=c++20 -O2 -shared -fPIC -o $@ $<
$(BUILD)/bench/etcdload $(BUILD)/bench/watchload $(BUILD)/bench/lockload: $(BUILD)/%: %/main.go
	@mkdir -p $(@D)
	@echo "GO $<"
	@cd $(<D) && GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$(abspath $(@D))/go go build -o $(abspath $@) .
.PHONY: etcd-deps
etcd-deps:
	$(call install_packages,$(ETCD_PACKAGES))

# BullMQ where npm can fetch it.
build/bullmq/installed: bench/queues/package.json
	@mkdir -p $(@D) && cp $< $(@D)
	@(cd $(@D) && npm install --silent) && touch $@ || echo "BullMQ is left out: it needs npm"

# The libraries of the sections `applications` and `prefixes`. One that cannot be installed is left
# out of the first, and the second does not run without it.
APPLICATIONS := $(patsubst %,build/applications/%/installed,java go node python)
build/applications/java/installed: $(wildcard bench/applications/java/*)
	@rm -rf $(@D) && mkdir -p $(@D) && cp bench/applications/java/pom.xml $(@D)
	@(cd $(@D) && mvn -B -q dependency:copy-dependencies -DoutputDirectory=lib) && \
	  javac -proc:none -cp '$(@D)/lib/*' -d $(@D)/classes $(filter %.java,$^) && touch $@ || \
	  echo "Spring Session and Redisson are left out: they need Maven and JDK 17"
build/applications/go/installed: $(wildcard bench/applications/rueidis/*)
	@rm -rf $(@D) && mkdir -p $(@D)
	@(cd $(<D) && go build -buildvcs=false -o $(abspath $(@D))/rueidis) && touch $@ || \
	  echo "rueidis is left out: it needs Go 1.26"
build/applications/node/installed: bench/applications/package.json
	@rm -rf $(@D) && mkdir -p $(@D) && cp $< $(@D)
	@(cd $(@D) && npm install --silent --ignore-scripts) && touch $@ || \
	  echo "The rate limiter is left out: it needs npm and Node.js 20"
# Django needs a newer Python than Debian 12 has.
build/applications/python/installed: bench/applications/requirements.txt
	@rm -rf $(@D)
	@micromamba create -q -y -p $(abspath $(@D)) --override-channels -c conda-forge python=3.13 pip && \
	  $(@D)/bin/python -m pip install -q -r $< && touch $@ || \
	  echo "Django is left out: it needs micromamba"
.PHONY: bench-applications-deps
## bench-applications-deps: Installs the libraries for `bench/run.py applications prefixes`.
bench-applications-deps:
	+@$(AGAIN) $(addprefix $(BUILD)/bench/,load callers own_disk.so)
	+@$(AGAIN) -j1 build/peers/redis $(APPLICATIONS)

.PHONY: bench-tools bench-scale soak
bench-tools: test-deps
	+@$(AGAIN) bench-deps
	+@$(AGAIN) all $(BUILD)/bench/load

# Every published figure, from the build that `make run` makes.
bench: bench-tools
	+@$(AGAIN) sick-members-deps
	+@$(AGAIN) $(BUILD)/bench/bare $(BUILD)/bench/own_disk.so $(BUILD)/tests/slow_reads.so \
	  $(BUILD)/tests/small_machine.so
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey build/peers/kvrocks build/bullmq/installed
	+@$(AGAIN) bench-applications-deps $(BUILD)/bench/majority_proxy
	+@$(AGAIN) etcd-deps && $(AGAIN) $(addprefix $(BUILD)/bench/,etcdload lockload) || \
	  echo "etcd is left out: it needs Debian's packages of it"
	METASTORE=$(or $(METASTORE),$(PREBUILT),$(BUILD)/metaStore) /usr/bin/python3 bench/run.py $(ARGS)

.PHONY: bench-size
## bench-size: Measures data of up to ten times the memory, small keys, JSON and imports, in
##   memory cgroups next to Kvrocks. It needs 32 GB of disk space.
bench-size:
	+@$(AGAIN) bench ARGS="size $(ARGS)"

# The other targets print their figures or write them to build/, and publish nothing.
## bench-scale: Measures collections beyond the caches, long trims and ageing at 10 million
##   elements.
bench-scale: bench-tools
	/usr/bin/python3 bench/scale.py $(ARGS)
## soak: Runs 20 minutes of churn, and plots throughput, p99, memory and disk.
soak: bench-tools
	/usr/bin/python3 bench/soak.py $(ARGS)

.PHONY: bench-eviction
## bench-eviction: Measures the hit ratio next to Redis, and the throughput while evicting.
bench-eviction: bench-tools
	+@$(AGAIN) -j1 build/peers/redis
	/usr/bin/python3 bench/eviction.py $(ARGS)

.PHONY: bench-etcd demo
## bench-etcd: Measures SET, GET, lock cycles and watch latency next to etcd.
bench-etcd: bench-tools
	+@$(AGAIN) etcd-deps && $(AGAIN) $(addprefix $(BUILD)/bench/,etcdload lockload watchload)
	/usr/bin/python3 bench/versus_etcd.py $(ARGS)
## demo: Cuts off the primary of Redis with Sentinel and of metaStore, and counts the lost writes.
##   Then it damages a file of metaStore's leader, and shows the repair.
demo: deps
	$(call install_packages,redis-server python3-redis)
	+@$(AGAIN) all
	@/usr/bin/python3 bench/demo.py
	@echo; /usr/bin/python3 bench/repair_demo.py

.PHONY: sick-members-deps sick-members-test overload-test
sick-members-deps:
	$(call install_packages,etcd-server iproute2 nftables python3-redis)
## sick-members-test: Gives one member a wrong MTU, a stalled or one-way link, packet loss or a CPU
##   limit, next to etcd. Histories must be linearizable and probes right. It needs root.
sick-members-test: deps sick-members-deps
	+@$(AGAIN) all
	/usr/bin/python3 bench/sick_members/trials.py $(ARGS)
## overload-test: Overloads three nodes for 30 minutes, during which leadership must not move.
overload-test: all test-deps
	/usr/bin/python3 bench/overload.py $(ARGS)

.PHONY: bench-live-import
## bench-live-import: Measures the throughput of REPLICAOF and the pause at cutover.
bench-live-import: bench-tools
	/usr/bin/python3 bench/live_import.py $(ARGS)

.PHONY: bench-script-limit
## bench-script-limit: Compares what script-steps allows with what Redis runs in 5 s.
bench-script-limit: all test-deps
	+@$(AGAIN) build/peers/redis
	REDIS_SERVER=$$(ls build/peers/redis/bin/redis-server 2>/dev/null) /usr/bin/python3 bench/script_limit.py

# Linked as the server is, or the figures would be others.
## microbench: Measures what parsing, the log, apply, reads and replies cost alone.
microbench: bench-deps
	+@$(AGAIN) $(BUILD)/bench/micro
	$(BUILD)/bench/micro $(ARGS)
$(BUILD)/bench/micro: $(BUILD)/bench/micro.o $(LIBS)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) -o $@ $(LINK_INPUTS) -lbenchmark $(or $(ROCKSDB_$(CONFIG)),$(ROCKSDB)) $(LDLIBS)
$(BUILD)/bench/%.o: bench/%.cc
	@mkdir -p $(@D)
	$(call progress,$<)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -MMD -MP -c -o $@ $<
