// Which write commands a slot move replays. The source and the target decide by this one rule.
#pragma once

#include <optional>

#include "commands/slots/key_slots.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/txn.h"

namespace metastore::sharding {

// The slot whose move replays the command. A script is followed through the commands that it calls,
// and FLUSHSLOT through its deletions.
inline std::optional<int> ReplayedSlot(const engine::Txn& txn, const commands::CommandSpec& spec,
                                       commands::Args args) {
  if ((spec.flags & commands::kRunsScript) != 0 || spec.Has(commands::Trait::kNamesSlot)) return {};
  const int slot = commands::SlotOfKeys(spec, args, engine::SettingsOf(txn).change_stream);
  return slot >= 0 ? std::optional(slot) : std::nullopt;
}

}  // namespace metastore::sharding
