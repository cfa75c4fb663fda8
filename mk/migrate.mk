# `metaStore migrate` from real Sentinel set-ups and Redis Clusters, with failovers and kills, and the
# way back. The round trip of BullMQ needs npm.

.PHONY: migrate-test
## migrate-test: Runs `metaStore migrate` from real Sentinels and Redis Clusters, and the way back,
##   with failovers and kills. It needs npm and an idle machine.
migrate-test: all test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	$(PYTHON_TEST) tests/features/migrate_failovers.py -v
	$(PYTHON_TEST) tests/features/migrate_standbys.py -v
	$(PYTHON_TEST) tests/features/migrate_stalls.py -v
	$(PYTHON_TEST) tests/features/migrate_round_trip.py -v

RUNS ?= 200
.PHONY: procedures-test
## procedures-test: Runs RUNS (200) seeded migrations and rollbacks with kills, restarts and
##   failovers.
procedures-test: all test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	$(PYTHON_TEST) tests/features/migrate_procedures.py --runs $(RUNS) --first $(FIRST)

STANDBY_COMMANDS ?= 100000
.PHONY: standby-test
## standby-test: Compares real Redis and Valkey standbys with a node during STANDBY_COMMANDS
##   (100000) random commands each.
standby-test: all test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	STANDBY_COMMANDS=$(STANDBY_COMMANDS) $(PYTHON_TEST) tests/features/standby_effects_test.py -v
