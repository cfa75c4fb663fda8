# Formatting and static checks. `make lint` covers the files that tools/new_files.py prints, and
# checks a C++ file again only when it or one of its headers has changed, in any clone.

.PHONY: format lint lint-all run-lint lint-format lint-python lint-compile
SOURCES := $(foreach p,*.cc *.h,$(call files_in,src/*,$(p)) $(call files_in,tests/*,$(p)) $(wildcard bench/$(p)))
LINT := $(BUILD)/lint
LINT_FLAGS := $(CPPFLAGS) -std=c++20 -Wall -Wextra -Wthread-safety

format: lint-deps
	clang-format-14 -i $(SOURCES)

lint: lint-deps
	+@$(AGAIN) --keep-going run-lint

ifneq ($(filter run-lint,$(MAKECMDGOALS)),)
NEW_FILES := $(or $(shell python3 tools/new_files.py),$(error tools/new_files.py found no files))
endif
NEW_CXX := $(filter %.cc %.h,$(NEW_FILES))
NEW_PYTHON := $(filter %.py,$(NEW_FILES))
# A header is checked together with its .cc file if that is new too, and on its own otherwise.
TIDY_UNITS := $(filter-out $(patsubst %.cc,%.h,$(filter %.cc,$(NEW_CXX))),$(NEW_CXX))
# clang-tidy spends most of its time in the standard headers, so it checks groups of files, as in
# mk/unity.mk. A group that fails is checked again file by file.
ifneq ($(filter run-lint,$(MAKECMDGOALS)),)
$(shell mkdir -p $(LINT) && python3 tools/unity.py $(LINT) $(TIDY_UNITS) | sed 's/^./TIDY_&/' > $(LINT)/units.mk)
include $(LINT)/units.mk
endif
SPACE := $() $()

run-lint: lint-format lint-python \
  $(sort $(foreach f,$(TIDY_UNITS),$(or $(TIDY_UNIT_$(f):.o=.tidy),$(LINT)/$(f).tidy)))
lint-format:
	@clang-format-14 --dry-run --Werror $(NEW_CXX) </dev/null
lint-python:
	@/usr/bin/python3 -m flake8 $(NEW_PYTHON)
	@/usr/bin/python3 -m mypy --disallow-untyped-defs --follow-imports=silent --disable-error-code=import \
	  --cache-dir=$(LINT)/mypy $(filter-out tests/%,$(NEW_PYTHON))

# Reports findings in the files $(1), and runs $(2) if there are any.
define tidy
@mkdir -p $(@D)
$(call progress,clang-tidy $(call name_of_files,$(1)))
+@python3 tools/cached_tidy.py "$(cache_dir)/tidy" $@ $< --quiet $(TIDY_FLAGS) \
  --header-filter='$(subst $(SPACE),|,$(filter $(1) $(1:.cc=.h),$(NEW_CXX)))' \
  -- $(LINT_FLAGS) -Werror=thread-safety >$@.log 2>&1 || { $(2); }
@touch $@
endef
$(LINT)/%.h.tidy: TIDY_FLAGS := --extra-arg-before=-xc++-header
$(LINT)/%.tidy: % .clang-tidy mk/lint.mk | $(PROTO_HEADERS)
	$(call tidy,$<,cat $@.log; exit 1)
GROUP = $(TIDY_FILES_$(@:.tidy=.o))
$(LINT)/%.unit.tidy: $(LINT)/%.unit.cc .clang-tidy mk/lint.mk | $(PROTO_HEADERS)
	$(call tidy,$(GROUP),$(AGAIN) NEW_FILES='$(NEW_CXX)' $(GROUP:%=$(LINT)/%.tidy))

## lint-all: Adds clang-format and clang's warnings for the files that `make lint` leaves out.
lint-all: lint
	@clang-format-14 --dry-run --Werror $(SOURCES)
	+@$(AGAIN) lint-compile
lint-compile: $(patsubst %,$(LINT)/%.ok,$(filter %.cc,$(SOURCES)))
$(LINT)/%.ok: % | $(PROTO_HEADERS)
	@mkdir -p $(@D)
	@clang++-14 $(LINT_FLAGS) -Werror -fsyntax-only -MMD -MP -MT $@ -MF $@.d $<
	@touch $@

.PHONY: workflows-test
## workflows-test: Checks the GitHub workflows with actionlint. It needs micromamba.
workflows-test: build/actionlint/bin/actionlint
	PATH="$(abspath $(<D)):$$PATH" actionlint .github/workflows/*.yml
build/actionlint/bin/actionlint:
	micromamba create -q -y -p $(abspath build/actionlint) --override-channels -c conda-forge actionlint
