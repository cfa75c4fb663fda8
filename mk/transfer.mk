# Import and export.

.PHONY: rdb-fixtures
rdb-fixtures: test-deps
	+@$(AGAIN) -j1 build/peers/redis build/peers/valkey
	PYTHONPATH=tests/compat /usr/bin/python3 tests/features/redis_fixtures.py
