# The pod's preStop hook: pre-stop.sh URL SECONDS. It waits while the node answers 503 at URL,
# because another member is down. A node that gives no answer has nothing to protect.
while [ "$(curl --silent --insecure --noproxy '*' --max-time 10 --output /dev/null \
  --write-out '%{http_code}' "$1")" = 503 ]; do
  sleep 1
done
# Pods that are deleted together must all get their answer before the first one stops.
sleep "$2"
