# The hook that replaces outdated pods: rollout.sh STRATEGY WAIT_SECONDS REPLICAS STATEFULSET...
#
# Kubernetes' own rolling update goes by ordinal, so it stops a healthy pod while a broken one
# waits for its repair. This script chooses by the pods' state:
#
# - If old and new pods could not connect to each other, it deletes all outdated pods at once.
# - It deletes outdated pods that are not ready, because the change may repair them. If such a pod
#   runs, it may only be waiting for an election, so it first gets half of WAIT_SECONDS to recover.
# - It deletes one ready pod of a StatefulSet only when all of that set's pods are ready.
#
# It keeps no state, so another run continues where this one has stopped. The image has no JSON
# parser, so it reads the API's YAML, whose keys are sorted and whose indentation is fixed.
strategy=$1
wait_seconds=$2
replicas=$3
shift 3

# A pod that is deleted with this grace period does not wait longer for other members.
SHORT_GRACE_SECONDS=20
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

is_running() {
  [ "$(field "$1" '  phase')" = Running ] && ! printf '%s\n' "$1" | grep -q '^      waiting:'
}

# The reasons in a pod's status, such as Unschedulable, CrashLoopBackOff or OOMKilled.
reasons() {
  printf '%s\n' "$1" | sed -n '/^status:/,$s/^ *reason: //p' | sort -u | paste -s -d " " - |
    sed "s/..*/ (&)/"
}

# Sets `unready`, `ready` and `incompatible` to the outdated pods of a StatefulSet as NAME/UID, with
# the highest ordinal first, and `obstacle` to the reason why no ready pod may be deleted.
survey() {
  unready= ready= incompatible= obstacle=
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
      obstacle="pod $name cannot be read ($pod); see kubectl describe statefulset $1"
    elif [ -n "$(field "$pod" '  deletionTimestamp')" ]; then
      obstacle="pod $name is still stopping; kubectl logs $name shows what it waits for"
    else
      survey_pod "$name/$(field "$pod" '  uid')"
    fi
  done
}

survey_pod() {
  is_ready "$pod" ||
    obstacle="pod $name is not ready$(reasons "$pod"); see kubectl logs $name"
  [ "$(field "$pod" '    controller-revision-hash')" != "$revision" ] || return 0
  if [ "$strategy" = Together ] || ! can_connect "$pod" "$template"; then
    incompatible="$incompatible $1"
  elif is_ready "$pod"; then
    ready="$ready $1"
  elif is_running "$pod"; then
    ailing="$ailing $1"
    case "$overdue " in *" $1 "*) unready="$unready $1" ;; esac
  else
    unready="$unready $1"
  fi
}

# delete NAME/UID WHY [GRACE_SECONDS]. The UID protects a pod that has already been replaced.
delete() {
  options="{\"preconditions\": {\"uid\": \"${1#*/}\"}${3:+, \"gracePeriodSeconds\": $3}}"
  if answer=$(api "/api/v1/namespaces/$namespace/pods/${1%/*}" --request DELETE \
    --header 'Content-Type: application/json' --data "$options"); then
    echo "Replacing pod ${1%/*}, $2."
    deadline=$(($(date +%s) + wait_seconds))
    obstacle="pod ${1%/*} is being replaced"
  else
    obstacle="pod ${1%/*} cannot be deleted ($answer)"
  fi
}

# Takes the next step for a StatefulSet. Leaves `obstacle` empty if the set is up to date and ready.
advance() {
  survey "$1"
  for target in $incompatible; do
    delete "$target" "together with all other outdated pods" $SHORT_GRACE_SECONDS
  done
  for target in $unready; do
    delete "$target" "which is outdated and not ready" $SHORT_GRACE_SECONDS
  done
  for target in $ready; do
    [ -n "$obstacle" ] || delete "$target" "which is outdated"
  done
}

deadline=$(($(date +%s) + wait_seconds))
logged= ailing= overdue=
while :; do
  obstacles= were_ailing=$ailing ailing=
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
echo "All pods are up to date and ready."
