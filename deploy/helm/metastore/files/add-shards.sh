# The hook that registers shards: add-shards.sh REBALANCE "NEW_HOST:PORT..." CONNECTION_OPTION...
# Both subcommands continue where an earlier run has stopped.
rebalance=$1
groups=$2
shift 2

# The pods may still be starting or restarting.
retry() {
  tries=0
  until "$@"; do
    tries=$((tries + 1))
    [ "$tries" -lt 150 ] || exit 1
    sleep 2
  done
}

for group in $groups; do retry metaStore shard add "$group" "$@"; done
[ "$rebalance" = false ] || retry metaStore shard rebalance "$@"
