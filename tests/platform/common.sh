# Assertions and a minimal client. They need only bash, so that a clean root stays clean.
set -euo pipefail

fail() {
  echo "FAILED: $*" >&2
  exit 1
}

# expect OUTPUT COMMAND...
expect() {
  local output
  output=$("${@:2}") || fail "${*:2}"
  [ "$output" = "$1" ] || fail "${*:2}: expected '$1', got '$output'"
}

# eventually OUTPUT COMMAND...
eventually() {
  local deadline=$((SECONDS + 60))
  while ((SECONDS < deadline)); do
    [ "$("${@:2}" 2>/dev/null)" != "$1" ] || return 0
    sleep 0.1
  done
  expect "$@"
}

# ask PORT COMMAND: prints the first line of the reply, or of the string in it.
ask() (
  exec 3<>"/dev/tcp/127.0.0.1/$1" || exit
  printf '%s\r\n' "$2" >&3
  read -r -t 30 line <&3 || exit
  [[ $line != \$[0-9]* ]] || read -r -t 30 line <&3
  echo "${line%$'\r'}"
)

# http_get PORT PATH: prints the body.
http_get() (
  exec 3<>"/dev/tcp/127.0.0.1/$1" || exit
  printf 'GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' "$2" >&3
  timeout 30 sed '1,/^\r$/d' <&3
)
