# Unity builds, which are faster from scratch. UNITY names the trees whose files are compiled in
# groups: `tests`, `src` or both. `make test` groups only the tests, so that it checks the server as
# `make` builds it.

ifneq ($(filter test,$(MAKECMDGOALS)),)
export UNITY ?= tests
else ifneq ($(filter asan tsan,$(MAKECMDGOALS)),)
export UNITY ?= src tests
endif

own_objects = $(patsubst %.cc,$(BUILD)/%.o,$(1:src/%=%))
# The objects that hold the sources $(1).
objects = $(sort $(foreach f,$(1),$(or $(UNIT_$(f)),$(call own_objects,$(f)))))

ifneq ($(and $(UNITY),$(shell command -v python3)),)
UNITY_SOURCES := $(foreach tree,$(UNITY),$(call files_in,$(tree)/*,*.cc))
UNITY_LIST := $(BUILD)/units-$(firstword $(shell echo $(UNITY_SOURCES) | cksum)).mk
$(UNITY_LIST): tools/unity.py $(UNITY_SOURCES)
	@mkdir -p $(@D) && rm -f $(BUILD)/units-*.mk
	@python3 $< $(BUILD) $(UNITY_SOURCES) > $@.new && mv $@.new $@
include $(UNITY_LIST)
endif

# g++ takes an included source for a header, and warns about its anonymous namespace.
UNIT_CXXFLAGS := $(if $(findstring clang,$(shell $(CXX) --version 2>/dev/null)),,-Wno-subobject-linkage)
define compile_unit
@echo "CXX $(CONFIG) $(FILES_$@)"
+@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) $(UNIT_CXXFLAGS) $(1) -MMD -MP -c -o $@ $< 2>$@.log || { \
  echo "compiling these files one by one; see $@.log" && \
  $(AGAIN) $(call own_objects,$(FILES_$@)) && \
  $(CXX) -r -nostdlib -o $@ $(call own_objects,$(FILES_$@)) && \
  $(CXX) $(CPPFLAGS) -std=c++20 -MM -MP -MT $@ -MF $(@:.o=.d) $<; }
endef
$(BUILD)/tests/%.unit.o: $(BUILD)/tests/%.unit.cc | $(TEST_COMMON) $(PROTO_HEADERS)
	$(call compile_unit,$(TEST_CXXFLAGS_$(CONFIG)) $(INCLUDE_TEST_COMMON))
$(BUILD)/%.unit.o: $(BUILD)/%.unit.cc | $(COMMON) $(PROTO_HEADERS)
	$(call compile_unit,$(INCLUDE_COMMON))
