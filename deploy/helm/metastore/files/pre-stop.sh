# The pod's preStop hook: pre-stop.sh URL SECONDS FILE. It waits while the node answers 503 at URL,
# because another member is down. A node that gives no answer has nothing to protect. The kubelet
# does not interrupt a running hook, so an operator ends the wait by creating FILE.
while [ ! -e "$3" ] && [ "$(curl --silent --insecure --noproxy '*' --max-time 10 \
  --output /dev/null --write-out '%{http_code}' "$1")" = 503 ]; do
  sleep 1
done
# Pods that are deleted together must all get their answer before the first one stops.
sleep "$2"
