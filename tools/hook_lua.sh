#!/bin/sh
# Usage: hook_lua.sh ARCHIVE HOOKED
#
# Copies Lua's static library, and makes its calls of a function X go to hook_X wherever
# src/script/lua_work.cc defines that. Calls within the object that defines X stay as they are:
# counting them would change the steps of scripts, which must be equal on all replicas.
# AR, NM and OBJCOPY name the tools, and SYMBOL_PREFIX is "_" for Mach-O.
set -eu

work=$2.parts
trap 'rm -rf "$work"' EXIT
rm -rf "$work" "$2"
mkdir -p "$work"
cp "$1" "$work/lua.a"
grep -o 'hook_[A-Za-z0-9_]*' src/script/lua_work.cc | sed "s/^hook_/$SYMBOL_PREFIX/" >"$work/hooked"
(
  cd "$work"
  $AR x lua.a
  for object in *.o; do
    $NM -u "$object" | awk '{ print $NF }' | grep -Fx -f hooked |
      sed "s/^$SYMBOL_PREFIX\(.*\)/& ${SYMBOL_PREFIX}hook_\1/" >renames
    if [ -s renames ]; then $OBJCOPY --redefine-syms=renames "$object"; fi
    cut -d ' ' -f 1 renames >>renamed
  done
  # The server would link without a hook, and then count other steps than its peers.
  if grep -Fxv -f renamed hooked >&2 || [ ! -s hooked ]; then
    echo "Cannot build metaStore: $NM finds no calls of these functions in $1." >&2
    exit 1
  fi
  $AR rcs hooked.a ./*.o
)
mv "$work/hooked.a" "$2"
