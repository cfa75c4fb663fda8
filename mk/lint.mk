# Formatting and static checks.

.PHONY: format lint
SOURCES := $(wildcard src/*/*.cc src/*/*.h tests/*/*.cc tests/*/*.h bench/*.cc)
format: lint-deps
	clang-format-14 -i $(SOURCES)

# The formatting, and what clang sees that g++ does not, -Wthread-safety above all.
lint: lint-deps
	@clang-format-14 --dry-run --Werror $(SOURCES)
	+@$(AGAIN) lint-compile
.PHONY: lint-compile
LINT_OBJS := $(patsubst %.cc,build/lint/%.ok,$(wildcard src/*/*.cc tests/*/*.cc bench/*.cc))
lint-compile: $(LINT_OBJS)
build/lint/%.ok: %.cc $(PROTO_HEADERS)
	@mkdir -p $(@D)
	@clang++-14 $(CPPFLAGS) -std=c++20 -Wall -Wextra -Werror -Wthread-safety -fsyntax-only $<
	@touch $@
