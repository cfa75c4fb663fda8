// What the key index saves and costs in this process, for the balance of features/key_index. The
// counters only grow, and no replicated state depends on them. Any thread.
#pragma once

#include <atomic>
#include <cstdint>

#include "base/dry_run.h"

namespace metastore::types {

// The unit of work is the walk over one small record in memory. It takes about this long, and so
// does reading this many more bytes of values.
inline constexpr uint64_t kNsPerRecord = 200;
inline constexpr uint64_t kBytesPerRecord = 256;

struct IndexLedger {
  static void Add(std::atomic<uint64_t>* counter, uint64_t amount) {
    if (!DryRun::active()) counter->fetch_add(amount, std::memory_order_relaxed);
  }

  std::atomic<uint64_t> spared_records = 0;  // that the index spared queries, or would have
  std::atomic<uint64_t> walk_work = 0;       // what walking over those cost, where it was done
  std::atomic<uint64_t> changed_names = 0;   // keys that were created or deleted
  std::atomic<uint64_t> demands = 0;         // commands that cannot run without the index
};
inline constinit IndexLedger index_ledger;

}  // namespace metastore::types
