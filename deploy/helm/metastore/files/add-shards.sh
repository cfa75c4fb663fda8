# The hook that registers shards:
#
#   add-shards.sh REBALANCE "RESTORED_URL..." "NEW_HOST:PORT..." --url=URL CONNECTION_OPTION...
#
# The subcommands continue where an earlier run has stopped.
rebalance=$1
restored=$2
groups=$3
url=$4
shift 4

# The pods may still be starting or restarting.
retry() {
  tries=0
  until "$@"; do
    tries=$((tries + 1))
    [ "$tries" -lt 150 ] || exit 1
    sleep 2
  done
}

# `attach` takes a URL only for a shard that was not restored.
[ -z "$restored" ] || retry metaStore shard attach $restored "$@"
for group in $groups; do retry metaStore shard add "$group" "$url" "$@"; done
[ "$rebalance" = false ] || retry metaStore shard rebalance "$url" "$@"
