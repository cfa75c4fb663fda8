# The files that are generated from the tables of options and commands.

GENERATED := conf/metastore.conf docs/operating/options.md docs/using/commands.md

.PHONY: docs docs-test
## docs: Generates conf/metastore.conf and the references of the options and commands.
docs: $(BUILD)/reference
	@set -e; for file in $(GENERATED); do $< $$file > $$file; done
docs-test: $(BUILD)/reference
	@for file in $(GENERATED); do \
	  $< $$file | diff -u $$file - || { echo "$$file is out of date: run make docs"; exit 1; }; done

$(BUILD)/reference.o: tools/reference.cc | $(PROTO_HEADERS)
	$(call progress,$<)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/reference: $(BUILD)/reference.o $(LIBS)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) -o $@ $(LINK_INPUTS) $(ROCKSDB) $(LDLIBS)
