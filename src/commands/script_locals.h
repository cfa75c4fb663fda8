// The commands that a node normally answers from its own state, as scripts see them. Every replica
// runs the script, so these replies come from the log and the replicated state alone. Changing one
// needs a new state-machine version.
#pragma once

#include "acl/selector.h"
#include "commands/core/context.h"
#include "engine/core/subscriber_counts.h"

namespace metastore::commands {

struct ScriptLocals {
  bool Has(const NamedCommand& command, Args args) const;
  // Requires Has. SELECT changes *db. Work is counted on the view.
  Status Run(const NamedCommand& command, Args args, int* db, resp::Writer& reply) const;

  const engine::View& view;
  const engine::SubscriberCounts* subscribers;  // null: there are none
};

}  // namespace metastore::commands
