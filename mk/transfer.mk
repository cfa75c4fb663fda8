# Import and export.

.PHONY: rdb-fixtures
## rdb-fixtures: Has Redis and Valkey write the RDB and AOF files of the tests again.
rdb-fixtures: test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	PYTHONPATH=tests:tests/compat /usr/bin/python3 tests/features/redis_fixtures.py
