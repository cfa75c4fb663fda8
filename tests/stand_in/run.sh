#!/usr/bin/env bash
# Usage: run.sh BINARY DIRECTORY. Starts the binary as redis-server through the fixtures that
# projects use, and runs the tests of python-redis-lock against it. DIRECTORY keeps the installations.
set -euo pipefail
binary=$(realpath "$1") work=$(realpath -m "$2")
mkdir -p "$work/bin"
cp tests/stand_in/* "$work"
cd "$work"
ln -sf "$binary" bin/redis-server
rm -rf metastore-*
export PATH=$work/bin:$work/python/bin:$PATH

[ -d python ] || python3 -m venv python
pip install -q -r requirements.txt
pytest -q -p no:cacheprovider --redis-exec "$work/bin/redis-server" with_pytest_redis.py

npm install --silent --ignore-scripts
REDISMS_SYSTEM_BINARY=$work/bin/redis-server node with_memory_server.mjs

go test -count=1 -timeout 60s -buildvcs=false .

pip download -q --no-deps --no-binary python-redis-lock python-redis-lock==4.0.0
tar -xzf python-redis-lock-4.0.0.tar.gz
cd python-redis-lock-4.0.0
PYTHONPATH=src:tests pytest -q -p no:cacheprovider -p no:pytest_redis tests/test_redis_lock.py
