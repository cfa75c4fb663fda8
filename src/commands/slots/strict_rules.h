// What `cluster-strict` forbids within a single command, whichever slots a shard serves.
#pragma once

#include "base/status.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// Whether the checks below can fail for the command. `spec` may be a container.
constexpr bool HasStrictRules(const CommandSpec& spec) {
  return spec.Has(Trait::kNeedsOneGroup) || spec.Has(Trait::kSelects) ||
         spec.Has(Trait::kReadsByPattern);
}

// Refuses a command that reaches a database other than 0, or that knows only one master.
Status CheckOneGroup(const CommandSpec& spec, Args args);
// The slot of all keys that match a pattern. kCrossSlot unless a hash tag is complete before the
// first special character.
int SlotOfPattern(std::string_view pattern);
// Also refuses BY and GET patterns that may form keys of other slots.
Status CheckStrictRules(const CommandSpec& spec, Args args);

}  // namespace metastore::commands
