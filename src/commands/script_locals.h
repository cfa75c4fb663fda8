// The commands that a node normally answers from its own state, as scripts see them. Every replica
// runs the script, so these replies come from the log and the replicated state alone. Changing one
// needs a new state-machine version.
#pragma once

#include "commands/core/command_spec.h"
#include "engine/core/subscriber_counts.h"

namespace metastore::commands {

struct ScriptLocals {
  const engine::View& view;                     // counts the work
  const engine::SubscriberCounts* subscribers;  // null: there are none
  int* db;                                      // SELECT changes it
};

// Whether the script gets its reply from spec.in_script.
bool RunsAsScriptLocal(const CommandSpec& spec, Args args, const engine::View& view);

// The handlers for CommandSpec::InScripts.
Status ScriptEcho(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptTime(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptSelect(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptInfo(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptWait(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptDebugReply(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptChannels(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptShardChannels(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptNumPat(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptNumSub(const ScriptLocals& ctx, Args args, resp::Writer& reply);
Status ScriptShardNumSub(const ScriptLocals& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::commands
