#!/usr/bin/env bash
# Usage: main_job.sh BINARY. Three nodes serve clients and keep their writes while each one in turn
# is killed. It uses the default ports, so run it in a private network namespace.
. "$(dirname "$0")/common.sh"

binary=$1
work=$(mktemp -d)
pids=()
finish() {
  [ $? = 0 ] || tail -n 15 "$work"/*.log
  jobs -p | xargs -r kill -KILL
  rm -rf "$work"
}
trap finish EXIT

start() {
  "$binary" --id "$1" --port "${1}2380" --data-dir "$work/$1" \
    --cluster http://127.0.0.1:12379,http://127.0.0.1:22379,http://127.0.0.1:32379 \
    >>"$work/$1.log" 2>&1 &
  pids[$1]=$!
}

for id in 1 2 3; do start $id; done
for port in 6379 6380 6381; do eventually +OK ask $port 'SET greeting hello'; done
expect hello http_get 22380 /greeting
expect :1 ask 6379 'HSET hash field 1.5'
expect 1.75 ask 6380 'HINCRBYFLOAT hash field 0.25'
expect :1024 ask 6381 "EVAL \"return redis.call('INCRBY', KEYS[1], 2^10)\" 1 counter"

for id in 1 2 3; do
  { kill -KILL "${pids[id]}" && wait "${pids[id]}"; } 2>/dev/null || [ $? = 137 ]
  eventually +OK ask $((6379 + id % 3)) "SET killed $id"
  start $id
  eventually $id ask $((6378 + id)) 'GET killed'
  expect 1024 ask $((6378 + id)) 'GET counter'
done

expect +OK ask 6379 SAVE
kill "${pids[@]}"
for id in 1 2 3; do wait "${pids[id]}" || fail "node $id exited with $?"; done
for directory in 1 2 3 1/backup; do
  "$binary" check --data-dir "$work/$directory" >"$work/check.log" 2>&1
done
echo "passed: three nodes of $binary"
