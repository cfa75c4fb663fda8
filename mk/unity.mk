# Files are compiled in groups, which halves the time of a full build. UNITY names the trees that
# this applies to. With `UNITY=`, or without Python, each file is compiled by itself.

export UNITY ?= src tests
# In a debug build, a file leaves its group when it is edited, so that the next edit compiles only it.
UNITY_debug := --apart-after $(BUILD)/packages.ok

own_objects = $(patsubst %.cc,$(BUILD)/%.o,$(1:src/%=%))
# The objects that hold the sources $(1).
objects = $(sort $(foreach f,$(1),$(or $(UNIT_$(f)),$(call own_objects,$(f)))))

ifneq ($(and $(UNITY),$(filter-out clean help help-all deps stop-cluster,$(or $(MAKECMDGOALS),all)),$(shell command -v python3)),)
UNITY_SOURCES := $(foreach tree,$(UNITY),$(call files_in,$(tree)/*,*.cc))
UNITY_LIST := $(BUILD)/units-$(firstword $(shell echo $(UNITY_SOURCES) | cksum)).mk
# Not a rule, because make would restart after it and lose the flags from the environment.
ifneq ($(shell find tools/unity.py $(UNITY_SOURCES) -newer $(UNITY_LIST) 2>&1),)
$(shell mkdir -p $(BUILD) && rm -f $(filter-out $(UNITY_LIST),$(wildcard $(BUILD)/units-*.mk)) && \
  python3 tools/unity.py $(UNITY_$(CONFIG)) $(COLD_FOLDERS:%=--apart src/%) $(BUILD) $(UNITY_SOURCES) > $(UNITY_LIST).$$$$ && mv $(UNITY_LIST).$$$$ $(UNITY_LIST))
endif
-include $(UNITY_LIST)
endif

# g++ takes an included source for a header, and warns about its anonymous namespace. It also
# inlines less in a large unit than in a small one.
UNIT_CXXFLAGS := $(if $(IS_CLANG),,\
	-Wno-subobject-linkage --param=inline-unit-growth=120)
define compile_unit
$(call progress,$(call name_of_files,$(FILES_$@)))
@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) $(UNIT_CXXFLAGS) $(PROFILE_FLAGS) -MMD -MP -c -o $@ $< 2>$@.log || { \
  echo "compiling these files one by one; see $@.log" && \
  $(AGAIN) $(call own_objects,$(FILES_$@)) && \
  $(CXX) -r -nostdlib -o $@ $(call own_objects,$(FILES_$@)) && \
  $(CXX) $(CPPFLAGS) -std=c++20 -MM -MP -MT $@ -MF $(@:.o=.d) $<; }
endef
$(BUILD)/tests/%.unit.o: $(BUILD)/tests/%.unit.cc $(TEST_PRECOMPILED) | $(PROTO_HEADERS)
	$(compile_unit)
$(BUILD)/%.unit.o: $(BUILD)/%.unit.cc $(PRECOMPILED) | $(PROTO_HEADERS)
	$(compile_unit)
