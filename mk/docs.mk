# The files that are generated from the tables of options and commands, and the tables of errors,
# limits, routes, alarms and files within the manual's other pages.

GENERATED := conf/metastore.conf docs/operating/options.md docs/using/commands.md
MANUAL_TABLES = PYTHONPATH=tools $(PYTHON) -m manual_tables

.PHONY: docs docs-test
## docs: Generates conf/metastore.conf, the references of options and commands, and other tables.
docs: $(BUILD)/reference
	@set -e; for file in $(GENERATED); do $< $$file > $$file; done
	@$(MANUAL_TABLES)
docs-test: $(BUILD)/reference
	@for file in $(GENERATED); do \
	  $< $$file | diff -u $$file - || { echo "$$file is out of date: run make docs"; exit 1; }; done
	@$(MANUAL_TABLES) --check

$(BUILD)/reference.o: tools/reference.cc | $(PROTO_HEADERS)
	$(call progress,$<)
	@$(CCACHE) $(CXX) $(CPPFLAGS) $(CXXFLAGS) -MMD -MP -c -o $@ $<
$(BUILD)/reference: $(BUILD)/reference.o $(LIBS)
	@echo "LINK $@"
	@$(CXX) $(LDFLAGS) -o $@ $(LINK_INPUTS) $(ROCKSDB) $(LDLIBS)
