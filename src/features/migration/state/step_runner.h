// Applies a link's steps (steps.h) to the keyspace. The position advances in the same Txn as the
// data, and never past a step that failed. Apply role.
#pragma once

#include <cstdint>
#include <string_view>

#include "commands/core/budgeted.h"
#include "commands/core/command_spec.h"
#include "features/migration/state/records.h"

namespace metastore::coordination {
class TokenStore;
}  // namespace metastore::coordination

namespace metastore::migration {

// Keys that one run of a kPurge step examines. A constant of the state machine.
inline constexpr uint64_t kKeysPerPurge = 4096;

// What the state machine lends for one item.
struct ApplyContext {
  engine::Txn& txn;
  commands::EntryBudget& budget;
  commands::Scripting& scripting;
  commands::CommandFinder find_command;
  coordination::TokenStore* tokens = nullptr;
};

// `first` is the number of the first step in `steps`; those already applied are skipped. Stops
// early if the log entry has no capacity left, and the link then sends the rest again.
void RunSteps(const ApplyContext& context, size_t source, uint64_t first, std::string_view steps,
              ImportProgress* progress);

}  // namespace metastore::migration
