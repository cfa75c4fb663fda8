# The hook that keeps the cluster from losing members together with their pods:
#
#   members.sh WAIT_SECONDS REPLICAS DOMAIN "STATEFULSET..." CONNECTION_OPTION...
#
# It removes the members whose ordinals are REPLICAS or higher, and fails if the cluster has a shard
# that is not among the StatefulSets. It asks the nodes, because a rollback runs the hooks of an old
# revision, which knows nothing of the current one.
#
# It runs before a change, while those members still help to form a majority, and again afterwards,
# because a pod can join in between. The change may be what repairs the cluster or gives it the new
# credentials, so nodes that do not answer fail it only if a pod that would be deleted is running.
wait_seconds=$1
replicas=$2
domain=$3
stateful_sets=$4
shift 4

# As in values.schema.json.
MAX_REPLICAS=15
trap 'exit 143' TERM

scheme=http tls=
for option; do
  case $option in
    --password-file=*)
      REDISCLI_AUTH=$(sed 's/^\xEF\xBB\xBF//; s/[[:space:]]*$//; q' "${option#*=}")
      export REDISCLI_AUTH
      ;;
    *) scheme=https tls="$tls --tls ${option%%=*} ${option#*=}" ;;
  esac
done

# ask POD COMMAND...
ask() {
  host=$1.$domain
  shift
  timeout 10 redis-cli -h "$host" $tls "$@" 2>&1
}

# probe POD ROUTE
probe() {
  curl --silent --fail --insecure --noproxy '*' --max-time 3 --output /dev/null \
    "$scheme://$1.$domain:12380/-/$2"
}

# Any answer counts, because the pod may differ in TLS. These codes mean that there was none.
is_running() {
  probe "$1" live
  case $? in 6 | 7 | 28) return 1 ;; esac
}

# Sets `ready` to the ready pods that a StatefulSet keeps, and `members` to the reply of the pod
# `asked`. Ready pods are asked first, because another may have an old list. Fails if none answers.
list_members() {
  kept=$(seq -f "$1-%g" 0 $((replicas - 1)))
  ready=$(for pod in $kept; do probe "$pod" ready && echo "$pod"; done)
  for asked in $ready $kept; do
    members=$(ask "$asked" RAFT MEMBERS)
    case $members in id*url*) return 0 ;; esac
  done
  return 1
}

# Prints the IDs of the members in the pods that a StatefulSet loses. Members elsewhere stay.
surplus_ids() {
  printf '%s\n' "$members" | paste - - - - - - |
    sed -n "s|^id\t\([0-9]*\)\turl\thttp://$1-\([0-9]*\)\.$domain:.*|\1 \2|p" |
    while read -r id ordinal; do [ "$ordinal" -lt "$replicas" ] || echo "$id"; done |
    paste -s -d ' ' -
}

# Moving a shard's slots away can take hours, so that is left to an operator.
check_shards() {
  for shard in $(ask "$asked" SHARD STATUS | sed 's/"status":/\n/g' | grep -v '^"removed"' |
    grep -o "\"host\":\"[^\"]*\.$domain\"" | sed 's/^"host":"\([^.]*\)-[0-9]*\..*/\1/'); do
    case " $stateful_sets " in *" $shard "*) continue ;; esac
    echo "This change would delete the StatefulSet $shard, which is a shard of the cluster." \
      "Run metaStore shard remove for it first, or keep the number of shards." >&2
    exit 1
  done
}

# Leaves `obstacle` empty if a StatefulSet may have REPLICAS pods.
shrink() {
  obstacle=
  if ! list_members "$1"; then
    for pod in $(seq -f "$1-%g" "$replicas" $((MAX_REPLICAS - 1))); do
      is_running "$pod" || continue
      obstacle="pod $pod may be a member, and $1 does not list its members ($members)"
      return
    done
    echo "Not checked: $1 does not list its members ($members)."
    return
  fi
  [ "$1" != "${stateful_sets%% *}" ] || check_shards
  ids=$(surplus_ids "$1")
  [ -n "$ids" ] || return 0
  if [ $((2 * $(echo "$ready" | wc -w))) -le "$replicas" ]; then
    obstacle="$1 would have no ready majority without its members $ids"
  elif answer=$(ask "$asked" RAFT REMOVE $ids) && [ "$answer" = OK ]; then
    echo "Removed the members $ids from $1. Delete their claims before you raise replicas again."
  else
    obstacle="$1 has not removed its members $ids ($answer)"
  fi
}

for stateful_set in $stateful_sets; do
  deadline=$(($(date +%s) + wait_seconds))
  logged=
  while shrink "$stateful_set"; [ -n "$obstacle" ]; do
    if [ "$(date +%s)" -ge $deadline ]; then
      echo "replicas cannot be $replicas: $obstacle. Fix the cause, or keep the number of replicas." >&2
      exit 1
    fi
    [ "$obstacle" = "$logged" ] || echo "Waiting: $obstacle."
    logged=$obstacle
    sleep 2
  done
done
