// Keys and hash fields that commands found expired, or wrote with an expiry time in the past. They
// count for this node's statistics only. Background deletions are counted by their callers.
#pragma once

#include <cstdint>

#include "engine/core/txn.h"

namespace metastore::types {

struct ExpiryCounts {
  uint64_t keys = 0;
  uint64_t fields = 0;
};

// The state machine takes the counts from the Txn after each entry.
inline void CountExpired(engine::Txn& txn, ExpiryCounts more) {
  auto& counts = txn.Attached<ExpiryCounts>();
  txn.OnRollback([&counts, before = counts] { counts = before; });
  counts.keys += more.keys;
  counts.fields += more.fields;
}

}  // namespace metastore::types
