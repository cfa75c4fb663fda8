// The deterministic half of maxmemory: when writes are refused, and what an eviction item deletes.
// The leader's choice is only a proposal. Apply checks it against the state, so a late or repeated
// item, also from a former leader, evicts nothing that the current options protect.
//
//   arguments := (meta_key version:be64)*       version 0: even if the key was written since
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/status.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/txn.h"
#include "machine/space_limit.h"

namespace metastore::eviction {

using replica::IsExempt;
using replica::UsedBytes;

inline constexpr size_t kMaxVictimsPerItem = 4096;

// Eviction continues to slightly below the limit, so that one entry makes space for many writes.
int64_t TargetBytes(int64_t maxmemory_bytes);

// In the place of a database: maxmemory.
inline constexpr int kAllDatabases = -1;
// 0: there is none.
int64_t LimitBytes(const engine::ClusterSettings& settings, int db);
int64_t UsedBytes(const engine::View& view, const engine::ClusterSettings& settings, int db);
bool CanEvict(const engine::View& view, const engine::ClusterSettings& settings, int db);

// A bit for each database that exceeds its own limit, and in which the policy has nothing to evict.
uint32_t FullDatabases(const engine::Txn& txn);

// Both concern maxmemory and the limits of all databases.
bool IsOverLimit(const engine::Txn& txn);
bool IsOverTarget(const engine::Txn& txn);
// Whether the data exceeds maxmemory and the policy has nothing to evict.
bool IsOutOfMemory(const engine::Txn& txn);

Status CheckEvictItem(std::span<const std::string_view> args);
// Returns the number of evicted keys.
uint64_t ApplyEvictItem(engine::Txn& txn, std::span<const std::string_view> args);

}  // namespace metastore::eviction
