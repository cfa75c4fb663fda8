# Compatibility with the releases. RELEASE_<commit> may name an existing binary of one.

.PHONY: upgrade-test upgrade-fixtures previous-release-test round-trip-test
RELEASE_6639289 ?= build/released-6639289/metaStore
RELEASE_1ced316 ?= build/released-1ced316/metaStore
RELEASE_d54eab06 ?= build/released-d54eab06/metaStore
RELEASE_11332d48 ?= build/released-11332d48/metaStore
RELEASE_595e4d67 ?= build/released-595e4d67/metaStore
RELEASE_a72d7106 ?= build/released-a72d7106/metaStore
RELEASE_b6911e86 ?= build/released-b6911e86/metaStore
RELEASE_e50e8ad8 ?= build/released-e50e8ad8/metaStore
RELEASES = $(RELEASE_6639289) $(RELEASE_1ced316) $(RELEASE_d54eab06) $(RELEASE_11332d48) \
  $(RELEASE_595e4d67) $(RELEASE_a72d7106) $(RELEASE_b6911e86) $(RELEASE_e50e8ad8)
PREVIOUS_RELEASE := e50e8ad8
# The binary that a single run upgrades from.
export RELEASED_METASTORE ?= $(RELEASE_$(PREVIOUS_RELEASE))

# A release is built once for each compiler, set of libraries and set of flags (mk/cache.mk).
TOOLCHAIN_HASH = $(firstword $(shell { $(CXX) --version; $(CXX) -dumpmachine; \
  $(PKG_CONFIG) --modversion rocksdb $(LIBRARIES); \
  echo $(USER_CPPFLAGS) $(USER_CXXFLAGS) $(USER_LDFLAGS) $(USER_LDLIBS) $(ROCKSDB_LINK); } | cksum))
build/released-%/metaStore: CACHED = $(cache_dir)/releases/$*-$(TOOLCHAIN_HASH)
build/released-%/metaStore:
	@mkdir -p $(@D)
	@[ -x "$(CACHED)" ] || git cat-file -e $* || { echo "Commit $* is not in this clone." \
	  "Run 'git fetch --unshallow', or set RELEASE_$* to its binary." >&2; exit 1; }
	@[ -x "$(CACHED)" ] || git archive $* | tar -x -C $(@D)
	+@[ -x "$(CACHED)" ] || $(AGAIN) -C $(@D) CONFIG=release CCACHE=
	@[ -x "$(CACHED)" ] || { install -D $@ "$(CACHED).$$$$" && mv "$(CACHED).$$$$" "$(CACHED)"; }
	@cp -f "$(CACHED)" $@.new && mv -f $@.new $@

## previous-release-test: Runs the previous release's own client-facing tests against this server.
##   ONLY selects some, such as compat or late_writes_test.
previous-release-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore preloads references
	$(PYTHON_TEST) -m runner.previous_release --tests-at-once $(TESTS_AT_ONCE) $(PREVIOUS_RELEASE) $(ONLY)

## round-trip-test: Upgrades from the previous release with hold-version, and returns to it.
round-trip-test: test-deps
	+@$(AGAIN) $(BUILD)/metaStore $(RELEASE_$(PREVIOUS_RELEASE))
	RELEASED_METASTORE=$(RELEASE_$(PREVIOUS_RELEASE)) $(PYTHON_TEST) tests/upgrade/round_trip_test.py

## upgrade-test: Builds the previous release, and upgrades clusters from it under load.
upgrade-test: test-deps
	$(call install_packages,iproute2)
	+@$(AGAIN) $(BUILD)/metaStore $(BUILD)/reference $(RELEASED_METASTORE)
	$(PYTHON_TEST) tests/upgrade/changelog_test.py
	$(PYTHON_TEST) tests/upgrade/passwords_test.py
	$(PYTHON_TEST) tests/upgrade/migration_test.py
	$(PYTHON_TEST) tests/upgrade/runaways_test.py
	$(PYTHON_TEST) tests/upgrade/sharded_rolling_test.py
	$(PYTHON_TEST) tests/upgrade/rolling_test.py
	$(PYTHON_TEST) tests/upgrade/sharding_test.py ShardingTest.convert_running_cluster

## upgrade-fixtures: Has the releases write their fixtures again. It needs the package datefudge.
upgrade-fixtures: test-deps
	+@$(AGAIN) $(RELEASES)
	RELEASED_METASTORE=$(RELEASE_6639289) $(PYTHON_TEST) tests/upgrade/make_fixtures.py
	RELEASED_METASTORE=$(RELEASE_6639289) $(PYTHON_TEST) tests/upgrade/make_members_fixture.py members3
	RELEASED_METASTORE=$(RELEASE_b6911e86) $(PYTHON_TEST) tests/upgrade/make_members_fixture.py members14
	RELEASED_METASTORE=$(RELEASE_1ced316) $(PYTHON_TEST) tests/upgrade/make_version9_fixtures.py
	RELEASED_METASTORE=$(RELEASE_1ced316) $(PYTHON_TEST) tests/upgrade/make_runaways_fixture.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_d54eab06),$(PYTHON_TEST)) \
	  tests/upgrade/make_version10_fixtures.py
	RELEASED_METASTORE=$(RELEASE_d54eab06) $(PYTHON_TEST) tests/upgrade/make_wedged_fixture.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_11332d48),$(PYTHON_TEST)) \
	  tests/upgrade/make_version11_fixtures.py
	RELEASED_METASTORE=$(RELEASE_11332d48) $(PYTHON_TEST) tests/upgrade/make_killed_once_fixture.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_595e4d67),$(PYTHON_TEST)) \
	  tests/upgrade/make_version12_fixtures.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_a72d7106),$(PYTHON_TEST)) \
	  tests/upgrade/make_version13_fixtures.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_b6911e86),$(PYTHON_TEST)) \
	  tests/upgrade/make_version14_fixtures.py
	$(patsubst METASTORE=%,METASTORE=$(RELEASE_e50e8ad8),$(PYTHON_TEST)) \
	  tests/upgrade/make_version15_fixtures.py
