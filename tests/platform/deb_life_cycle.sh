#!/usr/bin/env bash
# Usage: deb_life_cycle.sh NEXT.deb. Runs, upgrades and purges the installed package.
# The root has no systemd: this script runs the unit's command, and a mock records systemctl calls.
. "$(dirname "$0")/common.sh"
[ -e /disposable ] || fail "this test changes the system; run it through 'make deb-test'"

config=/etc/metastore/metastore.conf
setting() { sed -n "s/^$1=//p" /lib/systemd/system/metastore.service; }
start() {
  env -C "$(setting WorkingDirectory)" setpriv --reuid "$(setting User)" \
    --regid "$(setting Group)" --clear-groups --no-new-privs --bounding-set -all \
    $(setting ExecStart) &
  eventually :0 ask 6379 'EXISTS absent'
}
stop() { kill $! && wait $!; }

expect 'metastore 700' stat -c '%U %a' /var/lib/metastore
expect '' dpkg --verify metastore
start
expect +OK ask 6379 'SET key kept'
[[ $(ask 6379 'DEBUG SLEEP 0') == -ERR* ]] || fail "DEBUG is enabled"
# State 0A is LISTEN.
expect '' awk '$4 == "0A" && $2 !~ /^0100007F:/' /proc/net/tcp*
expect +OK ask 6379 'CONFIG SET maxclients 77'
expect +OK ask 6379 'CONFIG REWRITE'
stop

mkdir -p /run/systemd/system
printf '#!/bin/sh\necho "$*" >>/systemctl.log\n' >/usr/bin/systemctl
chmod +x /usr/bin/systemctl
dpkg -i "$1"
expect 1 grep -c 'try-restart metastore.service' /systemctl.log
expect 'maxclients 77' grep ^maxclients $config
expect 'metastore 640' stat -c '%U %a' $config
start
expect kept ask 6379 'GET key'
stop

dpkg --remove metastore
expect 1 grep -c 'stop metastore.service' /systemctl.log
[ -f $config ] || fail "removal deleted the configuration"
dpkg --purge metastore
[ ! -e /etc/metastore ] || fail "purge left /etc/metastore"
dpkg -i "$1"
start
expect kept ask 6379 'GET key'
stop
echo "passed: upgrade, removal, purge and reinstallation"
