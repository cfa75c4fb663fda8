// What commands add up outside the Txn. Code that rolls commands back also restores a copy of this.
#pragma once

#include <cstdint>

#include "commands/core/budgeted.h"

namespace metastore::replica {

struct CommandTotals {
  commands::EntryBudget budget;
  uint64_t shared_reads = 0;  // of the entry so far; it varies their random numbers
  uint64_t changes = 0;       // writes that had an effect, since the start
};

}  // namespace metastore::replica
