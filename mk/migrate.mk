# `metaStore migrate` from real Sentinel set-ups and Redis Clusters, with failovers and kills, and the
# way back. The round trip of BullMQ needs npm.

.PHONY: migrate-test
migrate-test: all test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	$(PYTHON_TEST) tests/features/migrate_failovers.py -v
	$(PYTHON_TEST) tests/features/migrate_standbys.py -v
	$(PYTHON_TEST) tests/features/migrate_stalls.py -v
	$(PYTHON_TEST) tests/features/migrate_round_trip.py -v

# Seeded runs of the whole way there and back, twice, with kills, restarts and failovers.
RUNS ?= 200
.PHONY: procedures-test
procedures-test: all test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	$(PYTHON_TEST) tests/features/migrate_procedures.py --runs $(RUNS) --first $(FIRST)
