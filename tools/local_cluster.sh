#!/usr/bin/env bash
# Runs three nodes in the background: local_cluster.sh start|shards|stop
# `start` runs the cluster of the Procfile, and `shards` three shards of one node on the same ports.
set -euo pipefail

readonly IDS=(1 2 3)
readonly TIMEOUT_S=60

target=cluster
files=data/ # followed by a node's number and .pid, .log or .out
data=data/cluster
# Version 0.1.0 kept this cluster in data/1 to data/3.
if [[ ! -d $data && -d data/2 && -d data/3 ]]; then data=data; fi

# A pid file can outlive its node, and the pid can then belong to another program.
is_running() {
  [[ -f $files$1.pid ]] && [[ $(ps -ww -o args= -p "$(<"$files$1.pid")" 2>/dev/null) == *" $files$1.log" ]]
}

is_foreign_pid_file() {
  local file=$files$1.pid
  [[ -L $file ]] || { [[ -e $file ]] && ! [[ -f $file && $(<"$file") =~ ^[0-9]*$ ]]; }
}

is_healthy() (
  exec 3<>"/dev/tcp/127.0.0.1/${1}2380" &&
    printf 'GET /-/health HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' >&3 &&
    read -r -t 5 _ status _ <&3 && [[ $status == 200 ]]
) 2>/dev/null

stop() {
  local id deadline=$((SECONDS + TIMEOUT_S))
  for id; do
    if is_running "$id"; then kill "$(<"$files$id.pid")" || true; fi
  done
  for id; do
    while is_running "$id"; do
      if ((SECONDS > deadline)); then
        echo "node $id is still running after $TIMEOUT_S s; see $files$id.log" >&2
        exit 1
      fi
      sleep 0.05
    done
    is_foreign_pid_file "$id" || rm -f "$files$id.pid"
  done
}

# Indexed by the ids of the nodes that this run started.
pids=()
old_log_bytes=()
old_output_bytes=()

new_log() { tail -c "+$((${old_log_bytes[$1]:-0} + 1))" "$files$1.log"; }
new_output() { tail -c "+$((${old_output_bytes[$1]:-0} + 1))" "$files$1.out"; }

use_shards() {
  target=shards
  data=data/shards
  files=data/shards/
}

command_of() {
  if [[ $target == cluster ]]; then
    sed -n "s|data/cluster|$data|; s/^store$1: //p" Procfile
    return
  fi
  local options="--cluster-enabled yes"
  if (($1 == 1)); then options+=" --cluster-strict yes"; else options+=" --cluster-slots assigned"; fi
  echo "./metaStore --id 1 --cluster http://127.0.0.1:${1}2379 --port ${1}2380" \
    "--redis-port $((6378 + $1)) --data-dir $data/$1 $options"
}

launch() {
  local command
  read -ra command < <(command_of "$1")
  touch "$files$1.log" "$files$1.out"
  old_log_bytes[$1]=$(wc -c <"$files$1.log")
  old_output_bytes[$1]=$(wc -c <"$files$1.out")
  nohup "${command[@]}" --log-file "$files$1.log" </dev/null >>"$files$1.out" 2>&1 &
  pids[$1]=$!
  echo $! >"$files$1.pid"
}

# The log line shows that the node itself, and not some other server, owns the ports.
is_ready() {
  [[ -z ${pids[$1]:-} || $(new_log "$1") == *"serving Redis clients"* ]] && is_healthy "$1"
}

fail() {
  echo "node $1 $2. Its last output:"
  new_log "$1" | tail -n 5
  new_output "$1" | tail -n 5
  stop "${!pids[@]}"
  echo "The cluster was not started. It needs ports 6379 to 6381 and those in the Procfile;"
  echo "stop a single node or a Redis server that uses them, then run 'make $target' again."
  exit 1
} >&2

start() {
  local id started deadline=$((SECONDS + TIMEOUT_S))
  for id in "${IDS[@]}"; do
    if is_foreign_pid_file "$id"; then
      echo "$files$id.pid is not a pid file. Move it, then run 'make $target' again." >&2
      exit 1
    fi
  done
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
    echo "node $id: redis 127.0.0.1:$((6378 + id)), http 127.0.0.1:${id}2380, log $files$id.log"
  done
}

# Both subcommands do nothing if an earlier run has done their work.
join_shards() {
  local id
  for id in "${IDS[@]:1}"; do
    ./metaStore shard add "127.0.0.1:$((6378 + id))" --url 127.0.0.1:6379
  done
  ./metaStore shard rebalance --url 127.0.0.1:6379
  echo "Connect with a cluster client, such as: redis-cli -c"
}

case ${1:-} in
  start) start ;;
  shards) use_shards; start; join_shards ;;
  stop) stop "${IDS[@]}"; use_shards; stop "${IDS[@]}" ;;
  *) echo "usage: $0 start|shards|stop" >&2; exit 2 ;;
esac
