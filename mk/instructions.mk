# Instructions per command, counted under callgrind (see bench/README.md).

.PHONY: instructions instructions-test instructions-tools
COUNT_INSTRUCTIONS := FIXED_CLOCK=$(BUILD)/tests/fixed_clock.so /usr/bin/python3 -m bench.instructions
instructions-tools: test-deps
	+@$(AGAIN) all $(BUILD)/tests/fixed_clock.so

## instructions: Counts instructions, allocations, wake-ups and system calls per command
##   (ARGS=--help).
instructions: instructions-tools
	METASTORE=$(or $(METASTORE),$(PREBUILT),$(BUILD)/metaStore) $(COUNT_INSTRUCTIONS) $(ARGS)

# The budgets are those of a plain `make`.
## instructions-test: Fails if a command exceeds its budget for one of those. LOADS selects some.
instructions-test: SHELL := /bin/bash
instructions-test: instructions-tools
	set -o pipefail; METASTORE=$(BUILD)/metaStore $(COUNT_INSTRUCTIONS) --no-caches --check $(LOADS) $(ARGS) \
	  | tee $(BUILD)/$@.log
	@python3 tools/skips.py $(BUILD)/$@.log

## instructions-release-test: Fails if a load takes over 2% more instructions than with the previous
##   release, unless bench/instructions/rises.py states the gain.
.PHONY: instructions-release-test
instructions-release-test: instructions-tools
	+@$(AGAIN) $(RELEASE_$(PREVIOUS_RELEASE))
	METASTORE=$(BUILD)/metaStore $(COUNT_INSTRUCTIONS) --no-caches --against $(RELEASE_$(PREVIOUS_RELEASE)) $(LOADS)
