# The test binaries: one for each folder of tests/ or tests/features that has *_test.cc files, subfolders included.

TEST_DIRS := $(sort $(foreach f,$(call files_in,tests/*,*_test.cc),$(word 2,$(subst /, ,$(f:tests/features/%=tests/%)))))
UNIT_TESTS := $(filter-out cluster,$(TEST_DIRS))
# These run for about a minute or more each. The longest comes first.
LONG_TESTS := replica raft types search command_walk crossing engine net
QUICK_TESTS := $(filter-out $(LONG_TESTS),$(UNIT_TESTS))

# What tests share may use any tier: of a library the linker takes only what a test needs.
SUPPORT := $(BUILD)/tests/libsupport
SUPPORT_OBJS := $(patsubst %.cc,$(BUILD)/%.o,$(wildcard tests/support/*.cc))
$(eval $(call library,$(SUPPORT),$(SUPPORT_OBJS)))

define test_binary
$(BUILD)/tests/$(1)_test: $(call objects,$(call files_in,tests/$(1) tests/features/$(1),*.cc)) $(SUPPORT).a $(LIBS)
	@echo "LINK $$@"
	@$(CXX) $(LDFLAGS) $(TEST_LDFLAGS) -o $$@ $$(LINK_INPUTS) -lgmock -lgtest -lgtest_main -lhiredis $(ROCKSDB) $(LDLIBS)
endef
$(foreach d,$(TEST_DIRS),$(eval $(call test_binary,$(d))))

# The cluster tests load these into a server with LD_PRELOAD, and find them next to their own binary.
PRELOADS := $(patsubst tests/preload/%.cc,$(BUILD)/tests/%.so,$(wildcard tests/preload/*.cc))
$(PRELOADS): $(BUILD)/tests/%.so: tests/preload/%.cc
	@mkdir -p $(@D)
	$(call progress,$<)
	@$(CCACHE) $(CXX) -std=c++20 -O2 -fPIC -c -o $@.o $< && $(CXX) -shared -o $@ $@.o
.PHONY: preloads
preloads: $(PRELOADS)
$(BUILD)/tests/cluster_test: | $(PRELOADS)

$(BUILD)/tests/%.o: tests/%.cc $(TEST_PRECOMPILED) | $(PROTO_HEADERS)
	@mkdir -p $(@D)
	$(call progress,$<)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) $(PROFILE_FLAGS) -MMD -MP -c -o $@ $<
