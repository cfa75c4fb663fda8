# Compatibility with the last release. RELEASED_METASTORE may name an existing binary of it.

.PHONY: fixtures-test upgrade-test upgrade-fixtures
RELEASED_COMMIT := 6639289
RELEASED_TREE := build/released-$(RELEASED_COMMIT)
export RELEASED_METASTORE ?= $(RELEASED_TREE)/metaStore

$(RELEASED_TREE)/metaStore:
	@git cat-file -e $(RELEASED_COMMIT) || { echo "Commit $(RELEASED_COMMIT) is not in this clone." \
	  "Run 'git fetch --unshallow', or set RELEASED_METASTORE to its binary." >&2; exit 1; }
	@mkdir -p $(@D)
	git archive $(RELEASED_COMMIT) Makefile src | tar -x -C $(@D)
	+@$(AGAIN) -C $(@D) CONFIG=release CCACHE=$(CCACHE)

fixtures-test: $(BUILD)/metaStore
	$(PYTHON_TEST) tests/upgrade/fixtures_test.py

upgrade-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(RELEASED_METASTORE)
	$(PYTHON_TEST) tests/upgrade/rolling_test.py

upgrade-fixtures: test-deps
	+@$(AGAIN) $(RELEASED_METASTORE)
	$(PYTHON_TEST) tests/upgrade/make_fixtures.py
