// SpaceLimit: what the feature that enforces maxmemory tells the rest of its node. The base class
// stands for no limit. None of it is replicated. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "engine/core/cluster_settings.h"
#include "engine/core/events.h"
#include "types/core/key_uses.h"

namespace metastore::replica {

// The change stream has its own retention. If it counted, each deletion would call for another.
bool IsExempt(const engine::ClusterSettings& settings, int db, std::string_view key);
// The size that is compared with maxmemory. The data of hidden slots is not part of it.
int64_t UsedBytes(const engine::View& view, const engine::ClusterSettings& settings);

struct SpaceLimit {
  virtual ~SpaceLimit() = default;

  // Both are first called before the replica starts.
  static SpaceLimit& Of(const engine::Interest& interest);
  void ShareWith(const engine::Interest& interest);

  // Grows whenever apply deletes something because of the limit.
  virtual uint64_t progress() const { return 0; }
  // While out_of_memory is set: whether apply could make space by deleting what has expired.
  virtual bool CanMakeSpace(const engine::View& /*view*/) const { return false; }
  // Null if the use of keys is not recorded.
  virtual types::UseStore* uses() { return nullptr; }

  std::atomic<int64_t> used_bytes{0};  // only while there is a limit
  // Writes wait while they would take the size above this. After the limit is lowered it sinks by
  // half of what is deleted, so that clients keep half of the throughput.
  std::atomic<int64_t> ceiling_bytes{INT64_MAX};
  // A bit for each database in which the policy evicts at its own limit, and how far those are
  // below their ceilings.
  std::atomic<uint32_t> evicting_databases{0};
  std::array<std::atomic<int64_t>, engine::kDatabases> room_bytes = {};
  std::atomic<bool> must_shrink{false};
  std::atomic<bool> out_of_memory{false};
  // Called when must_shrink becomes true. Set before apply starts.
  std::function<void()> wake = [] {};
};

}  // namespace metastore::replica
