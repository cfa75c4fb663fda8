# The server: cli/main.cc, and one static library for each top folder, feature and cold folder of src.

# The files that match the pattern $(2) in the folders $(1) and up to three levels of subfolders.
files_in = $(filter-out $(LEFT_OUT),$(wildcard $(foreach d,$(1),$(d)/$(2) $(d)/*/$(2) $(d)/*/*/$(2) $(d)/*/*/*/$(2))))

MAIN := src/cli/main.cc
PROTO_HEADERS := $(patsubst src/%.proto,$(BUILD)/%.pb.h,$(call files_in,src/*,*.proto))

include mk/precompiled.mk mk/unity.mk

SERVER_SOURCES := $(filter-out $(MAIN),$(call files_in,src/*,*.cc) $(call files_in,src/*,*.proto))
FOLDERS := $(foreach folder,$(sort $(COLD_FOLDERS) $(patsubst src/%/,%,$(wildcard src/*/ src/features/*/))), \
	$(if $(filter src/$(folder)/%,$(SERVER_SOURCES)),$(folder)))
LIBS := $(FOLDERS:%=$(BUILD)/lib%.a)

.PHONY: all
all: metaStore
# PREBUILT names a binary to use instead of building one.
metaStore: $(or $(PREBUILT),$(BUILD)/metaStore)
ifeq ($(CONFIG),release)
	@cp -f $< $@.new && mv -f $@.new $@
endif

# See src/base/os/faster_hashes.cc.
SERVER_LDFLAGS := $(if $(IS_LINUX),-Xlinker --wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm)
SERVER_LDFLAGS += $(if $(filter debug,$(CONFIG)),$(TEST_LDFLAGS))
$(BUILD)/metaStore: $(call objects,$(MAIN)) $(LIBS)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) $(SERVER_LDFLAGS) -o $@ $(LINK_INPUTS) $(or $(ROCKSDB_$(CONFIG)),$(ROCKSDB)) $(LDLIBS)

# The list of a library's objects is a prerequisite too: a file that was added or removed must rebuild
# it, whatever the timestamps of the objects.
define library
$(1).list: FORCE
	@mkdir -p $$(@D)
	@echo $(2) | cmp -s - $$@ || echo $(2) > $$@
$(1).a: $(2) $(1).list
	@rm -f $$@ && $$(AR) rcs $$@ $(2)
endef
.PHONY: FORCE
sources_of = $(filter-out $(foreach inner,$(filter $(1)/%,$(FOLDERS)),src/$(inner)/%),$(filter src/$(1)/%,$(SERVER_SOURCES)))
objects_of = $(call objects,$(filter %.cc,$(call sources_of,$(1)))) \
	$(patsubst src/%.proto,$(BUILD)/%.pb.o,$(filter %.proto,$(call sources_of,$(1))))
$(foreach l,$(FOLDERS),$(eval $(call library,$(BUILD)/lib$(l),$(call objects_of,$(l)))))

$(BUILD)/%.o: src/%.cc $(PRECOMPILED) | $(PROTO_HEADERS)
	@mkdir -p $(@D)
	$(call progress,$<)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) $(PROFILE_FLAGS) -MMD -MP -c -o $@ $<

# The files of the status page and the API description become string literals.
PAGE_INCLUDES := $(BUILD)/net/page.inc $(BUILD)/net/keys/openapi.json.inc
$(BUILD)/net/page.inc: $(sort $(wildcard src/net/page/*))
	@mkdir -p $(@D)
	@for file in $^; do printf '{"/%s", R"asset(' $${file##*/}; cat $$file; echo ')asset"},'; done > $@
$(BUILD)/%.json.inc: src/%.json
	@mkdir -p $(@D)
	@{ printf 'R"asset('; cat $<; echo ')asset"'; } > $@
# Whatever compiles or lints a source waits for the protobuf headers, and so for these.
$(PROTO_HEADERS): | $(PAGE_INCLUDES)

$(BUILD)/%.pb.cc $(BUILD)/%.pb.h: src/%.proto | $(BUILD)/packages.ok
	@mkdir -p $(@D)
	@protoc -Isrc --cpp_out=$(BUILD) $<
# Generated code is not ours to lint.
$(BUILD)/%.pb.o: $(BUILD)/%.pb.cc
	$(call progress,src/$*.proto)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -w -MMD -MP -c -o $@ $<
.PRECIOUS: $(BUILD)/%.pb.cc $(BUILD)/%.pb.h
$(PROTO_HEADERS): | $(BUILD)/packages.ok

## compile_commands.json: Writes the compiler's command lines for editors and clangd.
compile_commands.json: FORCE | $(PROTO_HEADERS)
	@python3 tools/compile_commands.py $(CXX) $(CPPFLAGS) $(CXXFLAGS) > $@
