# The fuzzers: tests/fuzz/NAME_fuzzer.cc with seeds in tests/fuzz/corpus/NAME/; see tests/fuzz/fuzzer.h.

FUZZERS := $(patsubst tests/fuzz/%_fuzzer.cc,%,$(wildcard tests/fuzz/*_fuzzer.cc))
FUZZ_SECONDS ?= 60
FUZZ_BINARIES := $(FUZZERS:%=$(BUILD)/fuzzers/%)
REPLAY_BINARIES := $(FUZZERS:%=$(BUILD)/fuzzers/%_replay)
.PHONY: fuzz fuzz-routes run-fuzzers replay-binaries replay-corpus

.PRECIOUS: $(BUILD)/tests/fuzz/%.o
# libFuzzer, clang's only, brings its own main.
$(FUZZ_BINARIES): $(BUILD)/fuzzers/%: $(BUILD)/tests/fuzz/%_fuzzer.o $(SUPPORT).a $(LIBS)
	@mkdir -p $(@D)
	$(CXX) $(LDFLAGS) -fsanitize=fuzzer -o $@ $(LINK_INPUTS) -lgtest $(ROCKSDB) $(LDLIBS)
$(REPLAY_BINARIES): $(BUILD)/fuzzers/%_replay: $(BUILD)/tests/fuzz/%_fuzzer.o $(BUILD)/tests/fuzz/replay_main.o $(SUPPORT).a $(LIBS)
	@mkdir -p $(@D)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) $(TEST_LDFLAGS) -o $@ $(LINK_INPUTS) -lgtest $(ROCKSDB) $(LDLIBS)

$(BUILD)/fuzzers/routes $(BUILD)/fuzzers/routes_replay: \
	$(call objects,$(filter-out %_test.cc,$(wildcard tests/routes/*.cc)))

# What a fuzzer finds goes to $(BUILD)/found; inputs that broke something are put among the seeds by
# hand, with the fix.
## fuzz: Runs each fuzzer for FUZZ_SECONDS (60).
fuzz: lint-deps
	+@$(AGAIN) CONFIG=fuzz run-fuzzers
## fuzz-routes: Runs the fuzzer that compares all ways of running a command, for FUZZ_SECONDS.
fuzz-routes: lint-deps
	+@$(AGAIN) CONFIG=fuzz FUZZERS=routes run-fuzzers
# With this many features, libFuzzer's entropic schedule takes most of the time.
FUZZ_OPTIONS_routes := -entropic=0 -reduce_inputs=0 -timeout=60 -rss_limit_mb=4096
run-fuzzers: $(FUZZ_BINARIES)
	@set -e; $(foreach f,$(FUZZERS),echo "== $(f) for $(FUZZ_SECONDS) s"; \
	  mkdir -p $(BUILD)/found/$(f); log=$(BUILD)/found/$(f).log; \
	  $(BUILD)/fuzzers/$(f) -max_total_time=$(FUZZ_SECONDS) -timeout=10 -rss_limit_mb=2048 \
	    -max_len=16384 -artifact_prefix=$(BUILD)/found/$(f)- $(FUZZ_OPTIONS_$(f)) \
	    $(BUILD)/found/$(f) tests/fuzz/corpus/$(f) >$$log 2>&1 || { tail -60 $$log; exit 1; }; \
	  tail -1 $$log;)

replay-binaries: $(REPLAY_BINARIES)
replay-corpus: replay-binaries
	@set -e; for f in $(FUZZERS); do log=$(BUILD)/fuzzers/$$f.log; \
	  $(BUILD)/fuzzers/$${f}_replay tests/fuzz/corpus/$$f >$$log 2>&1 || { tail -60 $$log; exit 1; }; \
	  echo "$$f: $$(tail -1 $$log) ($(CONFIG))"; done
