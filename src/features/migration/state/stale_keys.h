// StaleKeys: the keys that lack a write of the source, because its command could not run here.
// Commands that use one are skipped, until the link replaces it with a copy (node/recopier.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "commands/core/command_spec.h"
#include "features/migration/state/destination.h"

namespace metastore::migration {

// Beyond this, the import takes a new snapshot. A constant of the state machine.
inline constexpr size_t kMaxStaleBytes = 1 << 20;

struct StaleKeys {
  using Key = std::pair<uint64_t, std::string>;  // with its database

  struct Command {
    const commands::CommandSpec& spec;
    uint64_t db;
    commands::Args args;
    std::optional<Destination> destination;  // not set before state-machine version 13
  };

  // Adds the keys that the command writes, and returns whether there are any.
  bool AddWritten(const Command& command, uint64_t offset);
  // Returns whether the command must be skipped, and adds the keys that it would make wrong.
  bool Intercept(const Command& command, uint64_t offset);
  bool IsFull() const;

  // Each key has all of the source's writes up to this offset.
  std::map<Key, uint64_t> offsets = {};
  // Counts the commands that have made a key stale by using another.
  uint64_t spreads = 0;
};

}  // namespace metastore::migration
