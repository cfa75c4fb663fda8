// Rows of the tables of scripts and functions.
#pragma once

#include <span>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::commands {

constexpr CommandSpec ScriptRow(Signature signature, int arity, uint32_t flags, Handler handler,
                                std::string_view since, std::string_view complexity,
                                std::string_view summary) {
  CommandSpec spec{signature};
  spec.arity = arity;
  spec.flags = flags;
  spec.categories = kAclScripting;
  spec.handler = handler;
  spec.group = "scripting";
  spec.since = since;
  spec.complexity = complexity;
  spec.summary = summary;
  return spec;
}

// EVAL and FCALL with all their kin: what is run, numkeys, keys, arguments.
constexpr CommandSpec CallRow(Signature signature, bool read_only, Handler handler,
                              std::string_view since, std::string_view complexity,
                              std::string_view summary, std::string_view key_notes = {}) {
  CommandSpec spec = ScriptRow(signature, -3,
                               kNoscript | kStale | kSkipMonitor | kNoMandatoryKeys | kMovableKeys |
                                   (read_only ? kReadonly : kRunsScript),
                               handler, since, complexity, summary);
  spec.key_specs[0] = read_only ? CountedKeys(2, KeyAccess::kRO, kKeyAccess)
                                : CountedKeys(2, KeyAccess::kRW, kKeyAccess | kKeyUpdate);
  spec.key_specs[0].notes = key_notes;
  return spec.With(Trait::kCallsScript);
}

constexpr CommandSpec ScriptContainer(Signature signature, std::string_view since,
                                      std::string_view summary,
                                      std::span<const CommandSpec> subcommands) {
  CommandSpec spec = ScriptRow(signature, -2, 0, {}, since, "Depends on the subcommand.", summary);
  spec.categories = 0;
  spec.subcommands = subcommands;
  return spec;
}

// SCRIPT KILL and FUNCTION KILL run on the client's node (server/commands/script_kill.cc). Older
// nodes put them into the log as reads, which find no script running.
Status KillScript(server::LocalContext& ctx, Args args, resp::Writer& reply);
Status KillScriptInLog(ReadContext& ctx, Args args, resp::Writer& reply);
Status NotBusy();
constexpr Handler KillHandler() {
  Handler handler;
  handler.read = KillScriptInLog;
  handler.local = KillScript;
  return handler;
}

// "ASYNC", "SYNC" or nothing behind FLUSH: it is as quick either way.
bool IsFlushMode(Args args);

}  // namespace metastore::commands
