# The fuzzers: tests/fuzz/NAME_fuzzer.cc with seeds in tests/fuzz/corpus/NAME/; see tests/fuzz/fuzzer.h.

FUZZERS := $(patsubst tests/fuzz/%_fuzzer.cc,%,$(wildcard tests/fuzz/*_fuzzer.cc))
FUZZ_SECONDS ?= 60
FUZZ_BINARIES := $(FUZZERS:%=$(BUILD)/fuzzers/%)
REPLAY_BINARIES := $(FUZZERS:%=$(BUILD)/fuzzers/%_replay)
.PHONY: fuzz run-fuzzers replay-binaries replay-corpus

.PRECIOUS: $(BUILD)/tests/fuzz/%.o
# libFuzzer, clang's only, brings its own main.
$(FUZZ_BINARIES): $(BUILD)/fuzzers/%: $(BUILD)/tests/fuzz/%_fuzzer.o $(SUPPORT).a $(LIBS)
	@mkdir -p $(@D)
	$(CXX) $(LDFLAGS) -fsanitize=fuzzer -o $@ $(LINK_INPUTS) -lgtest $(ROCKSDB) $(LDLIBS)
$(REPLAY_BINARIES): $(BUILD)/fuzzers/%_replay: $(BUILD)/tests/fuzz/%_fuzzer.o $(BUILD)/tests/fuzz/replay_main.o $(SUPPORT).a $(LIBS)
	@mkdir -p $(@D)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) $(TEST_LDFLAGS) -o $@ $(LINK_INPUTS) -lgtest $(ROCKSDB) $(LDLIBS)

# What a fuzzer finds goes to $(BUILD)/found; inputs that broke something are put among the seeds by
# hand, with the fix.
fuzz: lint-deps
	+@$(AGAIN) CONFIG=fuzz run-fuzzers
run-fuzzers: $(FUZZ_BINARIES)
	@set -e; for f in $(FUZZERS); do echo "== $$f for $(FUZZ_SECONDS) s"; \
	  mkdir -p $(BUILD)/found/$$f; log=$(BUILD)/found/$$f.log; \
	  $(BUILD)/fuzzers/$$f -max_total_time=$(FUZZ_SECONDS) -timeout=10 -rss_limit_mb=2048 \
	    -max_len=16384 -artifact_prefix=$(BUILD)/found/$$f- \
	    $(BUILD)/found/$$f tests/fuzz/corpus/$$f >$$log 2>&1 || { tail -60 $$log; exit 1; }; \
	  tail -1 $$log; done

replay-binaries: $(REPLAY_BINARIES)
replay-corpus: replay-binaries
	@set -e; for f in $(FUZZERS); do log=$(BUILD)/fuzzers/$$f.log; \
	  $(BUILD)/fuzzers/$${f}_replay tests/fuzz/corpus/$$f >$$log 2>&1 || { tail -60 $$log; exit 1; }; \
	  echo "$$f: $$(tail -1 $$log) ($(CONFIG))"; done
