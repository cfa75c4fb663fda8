// The rules that can refuse a command just before it runs, because they depend on the state at that
// moment. A client's own permissions are checked earlier, when its node accepts the command
// (server/dispatch/permissions.h), so that a forbidden write never enters the log.
#pragma once

#include "commands/core/write_rules.h"
#include "commands/run/route.h"

namespace metastore::commands {

// Whether REPLICAOF or `read-only` forbids the command to clients and their scripts.
inline bool IsReadOnlyFor(const engine::Txn& txn, const CommandSpec& spec) {
  return RulesOf(txn).follows_source && (spec.flags & kWrite) != 0;
}

// For a write of kLog or kReplay.
Status AdmitWrite(const Route& route, const CommandSpec& spec, int db, Args args);
// For any command of kScript.
Status AdmitScriptCall(const Route& route, int db, Args args);

}  // namespace metastore::commands
