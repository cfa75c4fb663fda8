# The hook that keeps the cluster from losing members together with their pods:
#
#   members.sh WAIT_SECONDS REPLICAS DOMAIN "STATEFULSET..." CONNECTION_OPTION...
#
# It removes the members whose ordinals are REPLICAS or higher, and fails if the cluster has a shard
# that is not among the StatefulSets. It asks the nodes, because a rollback runs the hooks of an old
# revision, which knows nothing of the current one. A removal cannot be undone, so every StatefulSet
# is checked before any loses a member.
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

# Prints the first running pod of a StatefulSet from an ordinal on. Fails if there is none.
running_pod() {
  for pod in $(seq -f "$1-%g" "$2" $((MAX_REPLICAS - 1))); do
    is_running "$pod" && echo "$pod" && return
  done
  return 1
}

# Sets `kept` to the pods that a StatefulSet keeps, and `ready` to the ready ones among them.
list_pods() {
  kept=$(seq -f "$1-%g" 0 $((replicas - 1)))
  ready=$(for pod in $kept; do probe "$pod" ready && echo "$pod"; done)
}

# contains "WORD..." WORD
contains() {
  case " $(echo $1) " in *" $2 "*) return 0 ;; esac
  return 1
}

# Sets `members` to the reply of the pod `asked`, and `surplus` to ID:POD for each member in a pod
# that the StatefulSet loses. Members elsewhere stay. Ready pods are asked first, because another
# may have an old list. Fails if none answers.
list_members() {
  list_pods "$1"
  for asked in $ready $kept; do
    members=$(ask "$asked" RAFT MEMBERS) || { members=${members:-no reply}; continue; }
    case $members in id*url*) ;; *) continue ;; esac
    surplus=$(printf '%s\n' "$members" | paste - - - - - - |
      sed -n "s|^id\t\([0-9]*\)\turl\thttp://$1-\([0-9]*\)\.$domain:.*|\1 \2|p" |
      while read -r id ordinal; do [ "$ordinal" -lt "$replicas" ] || echo "$id:$1-$ordinal"; done)
    return 0
  done
  return 1
}

# ids_of "ID:POD..."
ids_of() { echo $1 | sed 's/:[^ ]*//g'; }
pods_of() { echo $1 | sed 's/[0-9]*://g'; }

add_obstacle() { obstacle="${obstacle:+$obstacle; }$1"; }

# check_shards STATEFULSET...
#
# Exits if the change deletes a shard. Moving its slots away can take hours, so that is left to an
# operator. Only a ready pod can show that there is no such shard, because another may have an old
# list. Without that answer, a running pod in the next StatefulSet is an obstacle.
check_shards() {
  list_pods "$1"
  for asked in ${ready:-$kept}; do
    reply=$(ask "$asked" SHARD STATUS) || { cause=${reply:-no reply}; continue; }
    case $reply in *'"shards":['*) ;; *) cause=${reply:-no reply}; continue ;; esac
    shards=$(printf '%s\n' "$reply" | sed 's/"status":/\n/g' | grep -v '^"removed"' |
      grep -o "\"host\":\"[^\"]*\.$domain\"" | sed 's/^"host":"\([^.]*\)-[0-9]*\..*/\1/')
    for shard in $shards; do
      contains "$stateful_sets" "$shard" && continue
      echo "This change would delete the StatefulSet $shard, which is a shard of the cluster." \
        "Run metaStore shard remove for it first, or keep the number of shards." >&2
      exit 1
    done
    if [ -z "$ready" ]; then
      cause="no pod is ready"
    elif [ -z "$shards" ]; then
      cause="the reply names no pod of this release"
    else
      return
    fi
  done
  # As metastore.shardName in _helpers.tpl.
  next=$(printf %.47s "$1" | sed 's/-$//')-s$#
  if pod=$(running_pod "$next" 0); then
    add_obstacle "pod $pod may belong to a shard, and $1 does not list the shards ($cause)"
    remedy="$remedy If $next is not a shard of the cluster, delete that StatefulSet first."
  else
    notes="${notes}Not checked: $1 does not list the shards ($cause).\n"
  fi
}

check_majority() {
  [ $((2 * $(echo "$ready" | wc -w))) -le "$replicas" ] || return 0
  add_obstacle "$1 would have no ready majority without its members $(ids_of "$surplus")"
  return 1
}

# Sets `planned` to the surplus members of all StatefulSets, and changes nothing.
check_all() {
  planned= notes=
  remedy="Fix the cause, or keep the number of replicas and shards."
  check_shards $stateful_sets
  for stateful_set in $stateful_sets; do
    if list_members "$stateful_set"; then
      [ -z "$surplus" ] || check_majority "$stateful_set"
      planned="$planned $surplus"
    elif pod=$(running_pod "$stateful_set" "$replicas"); then
      add_obstacle "pod $pod may be a member, and $stateful_set does not list its members ($members)"
    else
      notes="${notes}Not checked: $stateful_set does not list its members ($members).\n"
    fi
  done
}

# Moves the members that are not in `surplus` any more from `pending` to `removed`.
record_removals() {
  gone=
  for member in $pending; do contains "$surplus" "$member" || gone="$gone $member"; done
  pending=$surplus
  [ -n "$gone" ] || return 0
  removed="$removed $gone"
  echo "Removed the members $(ids_of "$gone") from $1." \
    "Delete their claims before you raise replicas again."
}

# A RAFT REMOVE that fails or times out may still take effect, so each try reads the list again.
remove_members() {
  if ! list_members "$1"; then
    add_obstacle "$1 does not list its members ($members)"
    return
  fi
  record_removals "$1"
  [ -n "$surplus" ] && check_majority "$1" || return
  unconfirmed=yes
  if answer=$(ask "$asked" RAFT REMOVE $(ids_of "$surplus")) && [ "$answer" = OK ]; then
    surplus=
    record_removals "$1"
  else
    add_obstacle "$1 has not confirmed the removal of its members $(ids_of "$surplus") ($answer)"
  fi
}

# Reports what a Job that fails leaves behind, and how to continue.
report_removals() {
  [ -n "$unconfirmed" ] || pending=
  if [ -z "$removed$pending" ]; then
    echo "This Job has removed no member. $remedy"
    return
  fi
  [ -z "$removed" ] || echo "Already removed: the members in the pods $(pods_of "$removed")."
  [ -z "$pending" ] ||
    echo "Possibly removed: the members in the pods $(pods_of "$pending"). Check with RAFT MEMBERS."
  echo "To finish, fix the cause and repeat the upgrade or rollback. To keep the old number of" \
    "replicas instead, delete the claim and then the pod of each removed member, so that it joins again."
}

# Repeats a command until it leaves `obstacle` empty, and exits after WAIT_SECONDS.
retry() {
  deadline=$(($(date +%s) + wait_seconds))
  logged=
  while obstacle=; "$@"; [ -n "$obstacle" ]; do
    if [ "$(date +%s)" -ge $deadline ]; then
      echo "This change cannot continue: $obstacle." >&2
      report_removals >&2
      exit 1
    fi
    [ "$obstacle" = "$logged" ] || echo "Waiting: $obstacle."
    logged=$obstacle
    sleep 2
  done
}

removed= pending= unconfirmed=
trap 'report_removals >&2; exit 143' TERM

retry check_all
printf %b "$notes"
for stateful_set in $stateful_sets; do
  unconfirmed=
  pending=$(printf '%s\n' $planned | grep ":$stateful_set-[0-9]*$")
  [ -z "$pending" ] || retry remove_members "$stateful_set"
done
