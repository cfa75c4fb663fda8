#!/bin/bash
# Mirrors a backup-dir to object storage while its nodes keep writing to it:
#
#   upload.sh BACKUP_DIR REMOTE:BUCKET/PATH [NODE_ID]
#
# Unlike `rclone sync`, it never leaves a manifest without its files, and an empty or unmounted
# BACKUP_DIR deletes nothing. Configure rclone as usual, by its file or by RCLONE_* variables.
# NODE_ID limits it to one node's backups, so that nodes that share a directory can each run it.
# The Helm chart runs a copy in rclone's image, so it must also work in BusyBox's shell.
set -euo pipefail
export LC_ALL=C

# The names that a node creates. No other file counts as a backup, and no other is deleted.
MANIFEST='backups/[0-9]{10}-[0-9]{8}T[0-9]{6}Z\.manifest'
FILE='files/[0-9]+-[0-9a-f]{8}-([0-9]{6,}\.(sst|blob|log)|(MANIFEST|OPTIONS)-[0-9]{6,}|CURRENT)'
SEGMENT='log/[0-9]{16}-[0-9]{16}-[0-9]+\.log'

fail() {
  echo "upload.sh: $1" >&2
  exit 1
}

list() {
  (cd "$1" && find "$2" -mindepth 1 ! -name '*.tmp') | sort
}

only() {
  grep -Ex "$1" || [ $? = 1 ]
}

upload() {
  local from=$1 to=$2 manifest
  # Manifests are listed first, because the node writes them after their files.
  list "$from" backups | only "$MANIFEST" >"$work/manifests"
  [ -s "$work/manifests" ] || return 0
  list "$from" files >"$work/data"
  [ ! -d "$from/log" ] || list "$from" log >>"$work/data"

  rclone mkdir --quiet "$to"
  rclone lsf --recursive --files-only "$to" | sort >"$work/remote"
  comm -23 "$work/data" "$work/remote" | rclone copy --files-from-raw - "$from" "$to"
  # The node removes a manifest before its files, so one that still exists has lost none.
  while read -r manifest; do
    [ -e "$from/$manifest" ] || fail "a backup expired during the upload; run this again"
  done <"$work/manifests"
  comm -23 "$work/manifests" "$work/remote" | while read -r manifest; do
    rclone copyto "$from/$manifest" "$to/$manifest"
  done
  uploaded=yes
  # Tells `metaStore doctor` that these backups have a copy elsewhere.
  touch "$from/UPLOADED" || echo "upload.sh: metaStore doctor will not know of this upload" >&2

  sort "$work/manifests" "$work/data" | comm -13 - "$work/remote" |
    only "$MANIFEST|$FILE|$SEGMENT" >"$work/expired"
  # Retention removes the lowest numbers. After a volume is replaced the numbers start again, and
  # the remote holds the only copy of the earlier backups.
  local oldest_kept newest_expired
  oldest_kept=$(sed -n '1s/-.*//p' "$work/manifests")
  newest_expired=$(sed -n '/^backups\//s/-.*//p' "$work/expired" | tail -n 1)
  if [ ! "$newest_expired" \< "$oldest_kept" ]; then
    echo "upload.sh: $to has backups that $from has lost; deleting nothing there" >&2
    return 0
  fi
  sed -n '/^backups\//p' "$work/expired" | rclone delete --files-from-raw - "$to"
  sed -En '/^(files|log)\//p' "$work/expired" | rclone delete --files-from-raw - "$to"
}

[ $# = 2 ] || [ $# = 3 ] || fail "usage: upload.sh BACKUP_DIR REMOTE:BUCKET/PATH [NODE_ID]"
root=$(CDPATH= cd -- "$1" && pwd -P) || fail "$1 holds no backup; check that it is mounted"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# A remote without a path, such as one of type crypt, takes no slash after its colon.
case $2 in *:) remote=$2 ;; *) remote=${2%/}/ ;; esac
uploaded=
for repository in "$root"/cluster-*/node-${3:+$3-}*; do
  [ ! -d "$repository/backups" ] || upload "$repository" "$remote${repository#"$root"/}"
done
[ -n "$uploaded" ] || fail "$1 holds no backup; check that it is mounted"
