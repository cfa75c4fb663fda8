# Import and export.

.PHONY: bench-import rdb-fixtures
bench-import: all
	+@$(AGAIN) build/peers/redis
	REDIS_SERVER=build/peers/redis/bin/redis-server /usr/bin/python3 bench/rdb_import.py $(ARGS)

rdb-fixtures: test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	PYTHONPATH=tests/compat /usr/bin/python3 tests/features/redis_fixtures.py
