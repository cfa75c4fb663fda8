// What the threads of one node share about maxmemory. None of it is replicated.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "engine/core/txn.h"
#include "machine/evict/key_directory.h"
#include "machine/evict/usage_table.h"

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
  // Grows whenever apply deletes something because of the limit.
  uint64_t progress() const { return evicted_keys + expired_for_space; }

  UsageTable usage;
  WriteFeed writes;
  std::atomic<int64_t> limit_bytes{0};
  std::atomic<int64_t> used_bytes{0};  // only while there is one
  // Writes wait while they would take the size above this. After the limit is lowered it sinks by
  // half of what is evicted, so that clients keep half of the throughput.
  std::atomic<int64_t> ceiling_bytes{INT64_MAX};
  std::atomic<bool> must_evict{false};
  std::atomic<bool> out_of_memory{false};
  // While out_of_memory is set, no stored key or field expires before this time.
  std::atomic<int64_t> expiry_floor_ms{0};
  std::atomic<uint64_t> expired_for_space{0};  // keys and fields
  std::atomic<uint64_t> evicted_keys{0};
  std::atomic<uint64_t> evicted_keys_at_reset{0};  // CONFIG RESETSTAT
  // Called by Publish when must_evict becomes true. Set before apply starts.
  std::function<void()> wake = [] {};
};

}  // namespace metastore::evict
