# The hook that replaces outdated pods: rollout.sh STRATEGY WAIT_SECONDS REPLICAS STATEFULSET...
#
# Kubernetes' own rolling update goes by ordinal, so it stops a healthy pod while a broken one
# waits for its repair. This script chooses by the pods' state:
#
# - If old and new pods could not connect to each other, it deletes all outdated pods at once.
# - It deletes outdated pods whose server is down, because the change may repair them.
# - A server that runs but is not ready may be waiting for an election, so it first gets half of
#   WAIT_SECONDS to recover. It may also vote, so it then counts as down only if the ready servers
#   are a majority without it, or if none is ready.
# - It deletes the other outdated pods of a StatefulSet one at a time, those that are not ready
#   first, and lets their preStop hooks finish.
#
# With RESTORING set, it does not wait for a set that is up to date and has no ready server. A
# restore may take hours, and restored shards become ready only after another hook has attached them.
#
# It keeps no state, so another run continues where this one has stopped. The image has no JSON
# parser, so it reads the API's YAML, whose keys are sorted and whose indentation is fixed.
strategy=$1
wait_seconds=$2
replicas=$3
shift 3

# A pod that is deleted with this grace period does not wait longer for other members.
SHORT_GRACE_SECONDS=20
REMOVED_EXIT_CODE=3
account=/var/run/secrets/kubernetes.io/serviceaccount
namespace=$(cat $account/namespace)
host=$KUBERNETES_SERVICE_HOST
case $host in *:*) host="[$host]" ;; esac
trap 'exit 143' TERM

# api PATH [CURL_OPTION...]
api() {
  path=$1
  shift
  echo "Authorization: Bearer $(cat $account/token)" |
    curl --silent --show-error --fail --noproxy '*' --max-time 20 --cacert $account/ca.crt \
      --header @- --header 'Accept: application/yaml' "$@" \
      "https://$host:$KUBERNETES_SERVICE_PORT$path" 2>&1
}

# field DOCUMENT PATTERN prints the value of the first key that matches, with its indentation.
field() {
  printf '%s\n' "$1" | sed -n "s|^$2: ||p" | head -n 1 | tr -d "\"'"
}

peer_tls() {
  field "$(printf '%s\n' "$1" | grep -A 1 'name: METASTORE_TLS_CLUSTER$')" ' *value'
}

# Whether a pod and a template agree on TLS and share a cluster secret. Unknown secrets count as
# shared, so that a doubt never stops all pods.
can_connect() {
  [ "$(peer_tls "$1")" = "$(peer_tls "$2")" ] || return 1
  old=$(field "$1" ' *checksum/cluster-secrets')
  new=$(field "$2" ' *checksum/cluster-secrets')
  [ -n "$old" ] && [ -n "$new" ] || return 0
  for digest in $(echo "$old" | tr , ' '); do
    case ,$new, in *,$digest,*) return 0 ;; esac
  done
  return 1
}

is_ready() {
  printf '%s\n' "$1" | grep -B 1 '^    type: Ready$' | grep -q 'status: "True"'
}

# Prints the state of a pod's server: serving, running or down. A pod is also unready if only
# another container has failed. The containers of a lost machine keep their last status, but that
# pod is unready although all of them are ready.
server_state() {
  containers=$(printf '%s\n' "$1" | sed -n '/^  containerStatuses:/,/^  [a-z]/p')
  server=$(printf '%s\n' "$containers" | sed -n '/^    name: metastore$/,/^  [-a-z]/p')
  if is_ready "$1" || { [ "$(field "$server" '    ready')" = true ] &&
    printf '%s\n' "$containers" | grep -q '^    ready: false$'; }; then
    echo serving
  elif printf '%s\n' "$server" | grep -q '^      running:'; then
    echo running
  else
    echo down
  fi
}

# The reasons in a pod's status, such as Unschedulable, CrashLoopBackOff or OOMKilled.
reasons() {
  printf '%s\n' "$1" | sed -n '/^status:/,$s/^ *reason: //p' | sort -u | paste -s -d " " - |
    sed "s/..*/ (&)/"
}

# Each pod is named, because one that cannot start may be the reason why the others are not ready.
add_obstacle() {
  obstacle="${obstacle:+$obstacle; }$1"
}

# Sorts the outdated pods of a StatefulSet into `incompatible`, `down`, `stuck`, `unready` and `ready`,
# as NAME/UID with the highest ordinal first. Sets `serving` to the number of ready servers, `current`
# to the number of up-to-date pods, and `obstacle` to the reasons why no voter may be stopped.
survey() {
  incompatible= down= stuck= unready= ready= obstacle= serving=0 current=0
  if ! template=$(api "/apis/apps/v1/namespaces/$namespace/statefulsets/$1"); then
    obstacle="the StatefulSet $1 cannot be read ($template)"
    return
  fi
  if [ "$(field "$template" '  generation')" != "$(field "$template" '  observedGeneration')" ]
  then
    obstacle="Kubernetes has not processed the change of the StatefulSet $1"
    return
  fi
  revision=$(field "$template" '  updateRevision')
  for ordinal in $(seq $((replicas - 1)) -1 0); do
    name=$1-$ordinal
    if ! pod=$(api "/api/v1/namespaces/$namespace/pods/$name"); then
      add_obstacle "pod $name cannot be read ($pod); see kubectl describe statefulset $1"
      continue
    fi
    state=$(server_state "$pod")
    [ "$state" != serving ] || serving=$((serving + 1))
    if [ -n "$(field "$pod" '  deletionTimestamp')" ]; then
      add_obstacle "pod $name is still stopping; kubectl logs $name shows what it waits for"
    elif [ "$(field "$pod" '    controller-revision-hash')" = "$revision" ]; then
      current=$((current + 1))
      is_ready "$pod" || wait_for_pod
    else
      sort_outdated "$name/$(field "$pod" '  uid')"
    fi
  done
}

wait_for_pod() {
  if [ "$state" = down ] && [ "$(field "$pod" '        exitCode')" = $REMOVED_EXIT_CODE ]; then
    add_obstacle "pod $name has the data of a removed member; delete the claim data-$name and the pod"
  elif [ "$(field "$pod" '  phase')" = Pending ] || [ "$state" = serving ]; then
    add_obstacle "pod $name is not ready$(reasons "$pod"); see kubectl describe pod $name"
  else
    add_obstacle "pod $name is not ready$(reasons "$pod"); see kubectl logs $name"
  fi
}

sort_outdated() {
  if [ "$strategy" = Together ] || ! can_connect "$pod" "$template"; then
    incompatible="$incompatible $1"
  elif is_ready "$pod"; then
    ready="$ready $1"
  elif [ "$state" = serving ]; then
    unready="$unready $1"
  elif [ "$state" = down ]; then
    down="$down $1"
  else
    ailing="$ailing $1"
    case "$overdue " in
      *" $1 "*) stuck="$stuck $1" ;;
      *) wait_for_pod ;;
    esac
  fi
}

# delete NAME/UID WHY [GRACE_SECONDS]. The UID protects a pod that has already been replaced.
delete() {
  options="{\"preconditions\": {\"uid\": \"${1#*/}\"}${3:+, \"gracePeriodSeconds\": $3}}"
  if answer=$(api "/api/v1/namespaces/$namespace/pods/${1%/*}" --request DELETE \
    --header 'Content-Type: application/json' --data "$options"); then
    echo "Replacing pod ${1%/*}, $2."
    deadline=$(($(date +%s) + wait_seconds))
    add_obstacle "pod ${1%/*} is being replaced"
  else
    add_obstacle "pod ${1%/*} cannot be deleted ($answer)"
  fi
}

# Takes the next step for a StatefulSet. Leaves `obstacle` empty if the set is up to date and ready.
advance() {
  survey "$1"
  if [ $serving = 0 ] || [ $((2 * serving)) -gt "$replicas" ]; then
    down="$down$stuck" stuck=
  fi
  for target in $incompatible; do
    delete "$target" "together with all other outdated pods" $SHORT_GRACE_SECONDS
  done
  for target in $down; do
    delete "$target" "which is outdated and not ready" $SHORT_GRACE_SECONDS
  done
  for target in $stuck $unready; do
    [ -n "$obstacle" ] || delete "$target" "which is outdated and not ready"
  done
  for target in $ready; do
    [ -n "$obstacle" ] || delete "$target" "which is outdated"
  done
  if [ -n "$RESTORING" ] && [ $serving = 0 ] && [ $current = "$replicas" ]; then
    obstacle= outcome="up to date; the restore continues"
  fi
}

deadline=$(($(date +%s) + wait_seconds))
logged= ailing= overdue=
while :; do
  obstacles= were_ailing=$ailing ailing= outcome="up to date and ready"
  for stateful_set in "$@"; do
    advance "$stateful_set"
    [ -z "$obstacle" ] || obstacles="${obstacles:+$obstacles; }$obstacle"
  done
  [ -n "$obstacles" ] || break
  overdue=
  if [ "$ailing" != "$were_ailing" ]; then
    overdue_at=$(($(date +%s) + wait_seconds / 2))
  elif [ -n "$ailing" ] && [ "$(date +%s)" -ge $overdue_at ]; then
    overdue=$ailing
  fi
  if [ "$(date +%s)" -ge $deadline ]; then
    echo "The rollout has stopped after $wait_seconds s without progress: $obstacles." \
      "Fix the cause and upgrade again, or roll back." >&2
    exit 1
  fi
  [ "$obstacles" = "$logged" ] || echo "Waiting: $obstacles."
  logged=$obstacles
  sleep 2
done
echo "All pods are $outcome."
