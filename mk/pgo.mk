# Profile-guided optimization (PGO). `make pgo` compiles PGO_FOLDERS with counters, runs
# tools/pgo_train.py, compiles them again with the counts, and links build/pgo/metaStore. All other
# folders come from the plain build.

PGO ?= 1
PGO_BUILD := build/pgo
PGO_SERVER := $(PGO_BUILD)/metaStore
# The libraries (mk/build.mk) on the paths of commands.
PGO_FOLDERS ?= base resp wal raft disk engine types acl commands script machine replica server net \
	$(addprefix features/,bloom eviction json)

ifneq ($(PREBUILT),)
PGO_OFF := PREBUILT is set
else ifneq ($(PGO),1)
PGO_OFF := PGO is $(PGO)
else ifneq ($(CONFIG),release)
PGO_OFF := CONFIG is $(CONFIG)
else ifneq ($(IS_CLANG),)
PGO_OFF := it needs g++, and CXX is clang
else ifeq ($(shell $(CXX) -dumpmachine 2>/dev/null | grep "^$$(uname -m)-" 2>/dev/null),)
PGO_OFF := $(firstword $(CXX)) does not build for this processor, so the training cannot run
endif

.PHONY: pgo pgo-test pgo-golden-test
## pgo: Builds build/pgo/metaStore with profile-guided optimization.
pgo: $(PGO_SERVER)
## pgo-test: Runs the golden logs in that build, and tests its rules and training.
pgo-test: test-deps
	+@$(AGAIN) pgo-golden-test
	METASTORE=$(PGO_SERVER) PYTHONPATH=tests:tests/compat:tools python3 tests/project/pgo_test.py -v

ifdef PGO_OFF

# Without the list, the next build with PGO replaces this copy.
$(PGO_SERVER): $(or $(PREBUILT),$(BUILD)/metaStore) FORCE
	@echo "Using $< without profile-guided optimization: $(PGO_OFF)."
	@mkdir -p $(@D) && rm -f $@.list && cp -f $< $@.new && mv -f $@.new $@
pgo-golden-test:
	@echo "Cannot test profile-guided optimization: $(PGO_OFF)." >&2; exit 1

else

PGO_NAMES := $(patsubst $(BUILD)/%,%,$(foreach folder,$(PGO_FOLDERS),$(call objects_of,$(folder))))
PGO_INSTRUMENTED := $(PGO_NAMES:%=$(PGO_BUILD)/instrumented/%)
PGO_OPTIMIZED := $(PGO_NAMES:%=$(PGO_BUILD)/optimized/%)
PGO_PLAIN_LIBS := $(filter-out $(PGO_FOLDERS:%=$(BUILD)/lib%.a),$(LIBS))
PGO_PROFILE := $(PGO_BUILD)/profile

PGO_FLAGS_instrumented := -fprofile-generate -fprofile-update=prefer-atomic
# - Correction: fibers, and threads that run at exit, leave counts that do not add up.
# - Partial training: code that never ran is optimized as in the plain build, and not for size.
# - The fraction: g++ also optimizes for size what ran 10,000 times less often than the busiest
#   loop, which would include the handlers of most commands.
PGO_FLAGS_optimized := -fprofile-use -fprofile-correction -fprofile-partial-training \
	--param=hot-bb-count-fraction=1000000 -Wno-error=coverage-mismatch
# The plain build checks the warnings. Other inlining would only add false ones.
pgo_cxx = $(CXX) $(CPPFLAGS) $(filter-out -Wall -Wextra -Werror,$(CXXFLAGS)) $(FLAGS_release_hot) $(PGO_FLAGS_$(1))

# Compiles the source $(3) in the pass $(1) to $(2). g++ derives the name of the profile and the IDs
# of static functions from the source's path and from -dumpbase, so both are the same in each pass.
pgo_object = $(call pgo_cxx,$(1)) $(UNIT_CXXFLAGS) \
	$(subst $(BUILD)/common/,$(PGO_BUILD)/$(1)/,$(PROFILE_FLAGS)) \
	-dumpbase $(PGO_PROFILE)/$(basename $(patsubst src/%,%,$(3:$(BUILD)/%=%))) -c -o $(2) $(3)
PGO_FILES = $(or $(FILES_$(BUILD)/$*.o),$<)
PGO_PARTS = $(foreach file,$(PGO_FILES),$@.$(notdir $(file)).o)
# As in mk/unity.mk, the files of a unit that does not compile are compiled one by one.
define pgo_compile
@mkdir -p $(@D)
$(call progress,$(call name_of_files,$(PGO_FILES)) ($(1)))
@if $(call pgo_object,$(1),$@,$<) -MMD -MP 2>$@.log; then cat $@.log >&2; else \
  echo "compiling these files one by one; see $@.log" && \
  $(foreach file,$(PGO_FILES),$(call pgo_object,$(1),$@.$(notdir $(file)).o,$(file)) &&) \
  $(CXX) -r -nostdlib -o $@ $(PGO_PARTS) && \
  $(CXX) $(CPPFLAGS) -std=c++20 -MM -MP -MT $@ -MF $(@:.o=.d) $<; fi
endef

# Each pass has its own precompiled header (see mk/precompiled.mk). Units and protobuf's sources are
# in $(BUILD).
define pgo_pass
$(PGO_BUILD)/$(1)/hot.h.gch: $(BUILD)/common/hot.h
	@mkdir -p $$(@D) && cp $$< $$(@D)
	@$$(call pgo_cxx,$(1)) -Wno-missing-profile -x c++-header -o $$@ $$(@D)/hot.h
$(PGO_NAMES:%=$(PGO_BUILD)/$(1)/%): $(if $(PRECOMPILED),$(PGO_BUILD)/$(1)/hot.h.gch) | $(PROTO_HEADERS)
$(PGO_BUILD)/$(1)/%.o: src/%.cc
	$$(call pgo_compile,$(1))
$(PGO_BUILD)/$(1)/%.o: $(BUILD)/%.cc
	$$(call pgo_compile,$(1))
endef
$(foreach pass,instrumented optimized,$(eval $(call pgo_pass,$(pass))))
-include $(wildcard $(PGO_INSTRUMENTED:.o=.d))

# A change to the set of objects must link again, whatever their timestamps.
$(PGO_SERVER).list $(PGO_BUILD)/instrumented/metaStore.list: FORCE
	@mkdir -p $(@D)
	@echo $(PGO_NAMES) | cmp -s - $@ || echo $(PGO_NAMES) > $@

# The linker keeps the first copy of an inline function. The objects of a pass therefore come first,
# in the same order in both passes, and not from archives.
PGO_INPUTS = $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group
PGO_REST := $(call objects,$(MAIN)) $(PGO_PLAIN_LIBS) $(LUA_ARCHIVE)
define pgo_link
@echo "LINK $@"
@$(CXX) $(LDFLAGS) $(SERVER_LDFLAGS) $(1) -o $@ $(PGO_INPUTS) $(ROCKSDB_release) $(LDLIBS)
endef
$(PGO_BUILD)/instrumented/metaStore: %: $(PGO_INSTRUMENTED) $(PGO_REST) %.list
	$(call pgo_link,-fprofile-generate)
$(PGO_SERVER): %: $(PGO_OPTIMIZED) $(PGO_REST) %.list
	$(call pgo_link)

# A change in PGO_FOLDERS trains again. A change elsewhere only links again.
$(PGO_PROFILE).ok: $(PGO_INSTRUMENTED) $(PGO_BUILD)/instrumented/metaStore.list \
  tools/pgo_train.py tools/pgo_mix.py | $(PGO_BUILD)/instrumented/metaStore
	@rm -rf $@ $(PGO_PROFILE)
	python3 tools/pgo_train.py $| $(PGO_PROFILE)
	@touch $@
$(PGO_OPTIMIZED): $(PGO_PROFILE).ok

# The golden logs, against the objects of $(PGO_SERVER).
$(PGO_BUILD)/golden_test: $(PGO_OPTIMIZED) $(call objects,$(wildcard tests/server/*.cc)) \
  $(SUPPORT).a $(PGO_PLAIN_LIBS) $(LUA_ARCHIVE) $(PGO_SERVER).list
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) $(TEST_LDFLAGS) -o $@ $(PGO_INPUTS) -lgmock -lgtest -lgtest_main -lhiredis $(ROCKSDB) $(LDLIBS)
pgo-golden-test: $(PGO_BUILD)/golden_test $(PGO_SERVER)
	$< --gtest_brief=1 --gtest_filter='Known*'

endif
