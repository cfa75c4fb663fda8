#!/usr/bin/env bash
# Starts the nodes of the Procfile in the background, or stops them: local_cluster.sh start|stop
set -euo pipefail

readonly IDS=(1 2 3)
readonly TIMEOUT_S=60

data=data/cluster
# Version 0.1.0 kept this cluster in data/1 to data/3.
if [[ ! -d $data && -d data/2 && -d data/3 ]]; then data=data; fi

# A pid file can outlive its node, and the pid can then belong to another program.
is_running() {
  [[ -f data/$1.pid ]] && grep -qszxF "data/$1.log" "/proc/$(<"data/$1.pid")/cmdline"
}

is_healthy() (
  exec 3<>"/dev/tcp/127.0.0.1/${1}2380" &&
    printf 'GET /-/health HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&3 &&
    read -r -t 5 _ status _ <&3 && [[ $status == 200 ]]
) 2>/dev/null

stop() {
  local id deadline=$((SECONDS + TIMEOUT_S))
  for id; do
    if is_running "$id"; then kill "$(<"data/$id.pid")" || true; fi
  done
  for id; do
    while is_running "$id"; do
      if ((SECONDS > deadline)); then
        echo "node $id is still running after $TIMEOUT_S s; see data/$id.log" >&2
        exit 1
      fi
      sleep 0.05
    done
    rm -f "data/$id.pid"
  done
}

# Indexed by the ids of the nodes that this run started.
pids=()
old_log_bytes=()

new_log() { tail -c "+$((${old_log_bytes[$1]:-0} + 1))" "data/$1.log"; }

launch() {
  local command
  read -ra command < <(sed -n "s|data/cluster|$data|; s/^store$1: //p" Procfile)
  touch "data/$1.log"
  old_log_bytes[$1]=$(wc -c <"data/$1.log")
  nohup "${command[@]}" --log-file "data/$1.log" </dev/null >"data/$1.out" 2>&1 &
  pids[$1]=$!
  echo $! >"data/$1.pid"
}

# The log line shows that the node itself, and not some other server, owns the ports.
is_ready() {
  [[ ! -v pids[$1] || $(new_log "$1") == *"serving Redis clients"* ]] && is_healthy "$1"
}

fail() {
  echo "node $1 $2. Its last output:"
  new_log "$1" | tail -n 5
  tail -n 5 "data/$1.out"
  stop "${!pids[@]}"
  echo "The cluster was not started. It needs ports 6379 to 6381 and those in the Procfile;"
  echo "stop a single node or a Redis server that uses them, then run 'make cluster' again."
  exit 1
} >&2

start() {
  local id started deadline=$((SECONDS + TIMEOUT_S))
  mkdir -p "$data"
  for id in "${IDS[@]}"; do
    if is_running "$id"; then echo "node $id is already running"; else launch "$id"; fi
  done
  for id in "${IDS[@]}"; do
    until is_ready "$id"; do
      for started in "${!pids[@]}"; do
        kill -0 "${pids[started]}" 2>/dev/null || fail "$started" exited
      done
      ((SECONDS <= deadline)) || fail "$id" "is not healthy after $TIMEOUT_S s"
      sleep 0.05
    done
  done
  for id in "${IDS[@]}"; do
    echo "node $id: redis 127.0.0.1:$((6378 + id)), http 127.0.0.1:${id}2380, log data/$id.log"
  done
}

case ${1:-} in
  start) start ;;
  stop) stop "${IDS[@]}" ;;
  *) echo "usage: $0 start|stop" >&2; exit 2 ;;
esac
