#!/bin/sh
# Usage: claim_directory.sh VARIABLE DIRECTORY, from the repository's root.
#
# Creates and marks the working directory that a make variable names. Targets replace what they find
# there, so outside build/ it fails if the directory has files but no marker.
set -eu

marker=$2/.metastore-scratch
mkdir -p -- "$2"
case $(realpath -- "$2") in "$(realpath -m build)"/*) exit 0 ;; esac
if [ ! -f "$marker" ] && [ -n "$(ls -A -- "$2/")" ]; then
  echo "Cannot use $2: it has files that make may overwrite. Set $1 to a new or empty directory." >&2
  exit 1
fi
touch -- "$marker"
