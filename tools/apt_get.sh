#!/bin/sh
# Runs apt-get with these arguments, and waits while another program holds one of apt's locks.
# apt's own DPkg::Lock::Timeout does not cover the lock of `apt-get update`.
tries=450 # of two seconds each
told=
exec 3>&1
while :; do
  errors=$(LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get "$@" 2>&1 >&3)
  status=$?
  holder=$(echo "$errors" | sed -n 's/^E: Could not get lock //p')
  tries=$((tries - 1))
  if [ "$status" = 0 ] || [ -z "$holder" ] || [ "$tries" = 0 ]; then break; fi
  [ -n "$told" ] || echo "Waiting up to 15 minutes for the lock $holder"
  told=yes
  sleep 2
done
[ -z "$errors" ] || echo "$errors" >&2
exit "$status"
