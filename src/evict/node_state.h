// What the threads of one node share about maxmemory. None of it is replicated.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "engine/core/txn.h"
#include "evict/key_directory.h"
#include "evict/usage_table.h"

namespace metastore::evict {

// How far writes may run ahead of eviction.
int64_t SlackBytes(int64_t maxmemory_bytes);

struct NodeState {
  explicit NodeState(int64_t now_ms) : usage(now_ms) {}

  // For apply, after each entry. `rebased` says that the excess, if any, is not due to writes: the
  // options have changed, or the state was loaded or measured.
  void Publish(const engine::Txn& txn, bool rebased);
  // For apply, after an eviction item.
  void CountEvicted(uint64_t keys, int64_t bytes);

  UsageTable usage;
  WriteFeed writes;
  std::atomic<bool> has_limit{false};
  std::atomic<int64_t> used_bytes{0};  // only while there is one
  // Writes wait while they would take the size above this. After the limit is lowered it sinks by
  // half of what is evicted, so that clients keep half of the throughput.
  std::atomic<int64_t> ceiling_bytes{INT64_MAX};
  std::atomic<bool> must_evict{false};
  std::atomic<bool> out_of_memory{false};
  std::atomic<uint64_t> evicted_keys{0};
  std::atomic<uint64_t> evicted_keys_at_reset{0};  // CONFIG RESETSTAT
  // Called by Publish when must_evict becomes true. Set before apply starts.
  std::function<void()> wake = [] {};
};

}  // namespace metastore::evict
