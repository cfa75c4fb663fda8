# The pod's preStop hook: pre-stop.sh URL SECONDS FILE [LOG]. It waits while the node answers 503 at
# URL, because another member is down. A node that gives no answer has nothing to protect. The
# kubelet does not interrupt a running hook, so an operator ends the wait by creating FILE. The
# kubelet also discards a hook's output, so the reason for the wait is appended to LOG.
logged=
while [ ! -e "$3" ]; do
  answer=$(curl --silent --insecure --noproxy '*' --max-time 10 --write-out ' %{http_code}' "$1" |
    tr -d '\r\n')
  [ "${answer##* }" = 503 ] || break
  if [ "$answer" != "$logged" ]; then
    echo "preStop: this pod was deleted but keeps running (${answer% *})." \
      "To stop it now: kubectl exec $(uname -n) -- touch $3" >>"${4:-/dev/stderr}"
    logged=$answer
  fi
  sleep 1
done
# Pods that are deleted together must all get their answer before the first one stops.
sleep "$2"
