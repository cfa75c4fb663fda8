// What the threads of one node share about maxmemory. None of it is replicated.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>

#include "engine/core/txn.h"
#include "features/eviction/expired_first.h"
#include "features/eviction/key_directory.h"
#include "features/eviction/usage_table.h"
#include "machine/space_limit.h"

namespace metastore::eviction {

// How far writes may run ahead of eviction.
int64_t SlackBytes(int64_t maxmemory_bytes);

struct NodeState final : replica::SpaceLimit {
  explicit NodeState(int64_t now_ms = 0) : usage(now_ms) {}

  // For apply, after each entry. `rebased` says that the excess, if any, is not due to writes: the
  // options have changed, or the state was loaded or measured.
  void Publish(const engine::Txn& txn, bool rebased);
  // For apply, after an eviction item.
  void CountEvicted(uint64_t keys, int64_t bytes);

  uint64_t progress() const override { return evicted_keys + expired_for_space; }
  bool CanMakeSpace(const engine::View& view) const override {
    return HasExpiredData(view, expiry_floor_ms);
  }
  types::UseStore* uses() override { return &usage; }

  UsageTable usage;
  WriteFeed writes;
  std::atomic<int64_t> limit_bytes{0};
  // While out_of_memory is set, no stored key or field expires before this time.
  std::atomic<int64_t> expiry_floor_ms{0};
  std::atomic<uint64_t> expired_for_space{0};  // keys and fields
  std::atomic<uint64_t> evicted_keys{0};
  std::atomic<uint64_t> evicted_keys_at_reset{0};  // CONFIG RESETSTAT
  // A bit for each database that has to shrink to its own limit, and the sizes of those with one.
  std::atomic<uint32_t> shrinking_databases{0};
  std::array<std::atomic<int64_t>, engine::kDatabases> database_bytes = {};

 private:
  // True if the policy can evict from some database with a limit.
  bool PublishDatabases(const engine::Txn& txn, bool rebased);

  std::array<int64_t, engine::kDatabases> database_ceilings_ = {};  // like ceiling_bytes
};

}  // namespace metastore::eviction
