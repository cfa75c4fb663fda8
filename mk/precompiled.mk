# Each object belongs to a profile, which gives it an optimization level and a precompiled header.
# A profile needs its own header, because g++ applies the options that a header was precompiled with.

PROFILES := hot cold test simulation
PROFILE := hot
# Start-up, administration and the command-line tools gain nothing from -O2, which takes half as long again.
COLD_FOLDERS := cli config client server/commands server/report $(addprefix features/,backup discovery migration/cli/compare \
	migration/cli/cutover sharding/cli sharding/node/commands sharding/node/http sharding/state/shard_recovery)
$(COLD_FOLDERS:%=$(BUILD)/%/%.o): PROFILE := cold
$(patsubst src/%.cc,$(BUILD)/%.o,$(wildcard src/features/all.cc src/features/*/feature.cc)): PROFILE := cold
# Optimizing a test takes longer than it saves, except for the simulators and the shared fixtures.
$(BUILD)/tests/%.o: PROFILE := test
$(patsubst %,$(BUILD)/tests/%/%.o,liveness raft replica support types): PROFILE := simulation

# The limits of -O2 leave even the moves and appends of std::string as calls.
FLAGS_release_hot := $(if $(IS_CLANG),,--param=max-inline-insns-single=200 \
	--param=max-inline-insns-auto=30 --param=early-inlining-insns=14 --param=large-function-growth=400)
FLAGS_release_cold := -O1
FLAGS_release_test := -O0 -g0
FLAGS_release_simulation := -O1 -g0
FLAGS_portable_test := -O0 -g0
FLAGS_asan_test := -O0 -fno-sanitize=undefined
FLAGS_tsan_test := -O0
# What the shared test code covers must not guide a fuzzer.
ifeq ($(CONFIG),fuzz)
$(BUILD)/tests/routes/%.o $(BUILD)/tests/support/%.o: PROFILE := fixture
FLAGS_fuzz_fixture := -fno-sanitize=undefined,fuzzer-no-link
# The other parsers that the fuzzers reach work in place, and do not use RapidJSON's stack.
$(BUILD)/features/http_commands/%.o: PROFILE_FLAGS += -fsanitize-ignorelist=tests/fuzz/ignorelist.txt
endif
PROFILE_FLAGS = $(FLAGS_$(CONFIG)_$(PROFILE))

# The libraries' headers that most files include. None is the project's own, so that an edit rebuilds only what
# includes the edited file.
HEADERS_hot := algorithm array atomic charconv chrono cmath cstdint cstring deque filesystem fstream functional \
	future map memory mutex optional random set span sstream string string_view thread unordered_map utility \
	unordered_set variant vector condition_variable fmt/format.h spdlog/fmt/fmt.h xxhash.h
HEADERS_cold := $(HEADERS_hot)
HEADERS_test := $(HEADERS_hot) gtest/gtest.h
HEADERS_simulation := $(HEADERS_test)

# clang has a format of its own.
ifeq ($(IS_CLANG),)
PRECOMPILED := $(BUILD)/common/hot.h.gch $(BUILD)/common/cold.h.gch
TEST_PRECOMPILED := $(BUILD)/common/test.h.gch $(BUILD)/common/simulation.h.gch
# Precompiled code does not count as a system header, and g++ 12 sees overflows in std::string.
PROFILE_FLAGS += -include $(BUILD)/common/$(PROFILE).h \
	-Wno-array-bounds -Wno-restrict -Wno-stringop-overflow -Wno-stringop-overread
# By default g++ collects its garbage from 128 MB on, which takes a tenth of its time.
PROFILE_FLAGS += --param=ggc-min-heapsize=1000000
endif

$(PROFILES:%=$(BUILD)/common/%.h): $(BUILD)/common/%.h: mk/precompiled.mk | $(BUILD)/packages.ok
	@mkdir -p $(@D) && printf '#include <%s>\n' $(HEADERS_$*) > $@
# g++ never writes the same precompiled header twice, so ccache identifies it by the .sum file: a hash
# of its preprocessed text. ccache also distrusts a header that was written in the present second.
PRECOMPILE_FLAGS = $(CPPFLAGS) $(CXXFLAGS) $(FLAGS_$(CONFIG)_$*) -x c++-header
$(PROFILES:%=$(BUILD)/common/%.h.gch): $(BUILD)/common/%.h.gch: $(BUILD)/common/%.h
	$(call progress,precompiled header $*.h)
	@$(CXX) $(PRECOMPILE_FLAGS) -E -dD -fno-working-directory $< | sha256sum > $@.sum
	@CCACHE_EXTRAFILES=$@.sum $(CCACHE) $(CXX) $(PRECOMPILE_FLAGS) -MMD -MP -c -o $@ $< $(if $(CCACHE),&& sleep 1)
