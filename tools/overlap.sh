#!/usr/bin/env bash
# overlap.sh FOREGROUND BACKGROUND runs two shell commands at once and fails if either fails.
# BACKGROUND gets only CPU time that nothing else wants; its output is printed when it finishes.
set -euo pipefail

# Under a CPU quota, idle-priority work would use up the share of the foreground.
has_cpu_quota() { grep -qs '^[0-9]' /sys/fs/cgroup/cpu.max /sys/fs/cgroup/cpu/cpu.cfs_quota_us; }

if [[ ${OVERLAP:-yes} == no ]] || has_cpu_quota || ! chrt --idle 0 true 2>/dev/null; then
  bash -c "$1"
  exec bash -c "$2"
fi

log=$(mktemp)
# With autogroups, Linux shares the CPU between sessions before it considers process priorities.
setsid chrt --idle 0 bash -c "echo 19 2>/dev/null >/proc/self/autogroup; $2" >"$log" 2>&1 &
background=$!
trap 'kill -- -$background 2>/dev/null || true; rm -f "$log"' EXIT

bash -c "$1"
status=0
wait $background || status=$?
cat "$log"
exit $status
