// Loads: the replicated state of imports in progress. Each may have one staged value, which is
// written like any other through the database number kStagingDb, with the load's ID as its key. Its
// record is stored in Family::kSystem, where reads, counters, expiry and events do not see it.
//
//   load   := 'i' 'l' id    value := touched_ms chunks pieces stored kept expired (all varint)
//                                    first_kept
//   staged := 'i' 'v' id    value := a meta record (keyspace.h)
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::types {

inline constexpr int kStagingDb = -1;
inline constexpr std::string_view kLoadPrefix = "il";
inline constexpr std::string_view kStagedPrefix = "iv";

// Reclaim ends a load that has had no chunk for this long, except during a live import. A constant
// of the state machine.
inline constexpr int64_t kLoadTimeoutMs = 10 * 60 * 1000;

struct Load {
  uint64_t touched_ms = 0;
  uint64_t chunks = 0;     // applied
  uint64_t pieces = 0;     // of the staged value
  uint64_t stored = 0;     // keys
  uint64_t kept = 0;       // keys and libraries that existed and were not replaced
  uint64_t expired = 0;    // keys that had expired on arrival
  std::string first_kept;  // the start of its name

  static std::optional<Load> Decode(std::string_view value);
};

// Restarts a load that has this ID.
void BeginLoad(engine::Txn& txn, std::string_view id);
// Discards the staged value. Does nothing if there is no such load.
void EndLoad(engine::Txn& txn, std::string_view id);
std::optional<Load> FindLoad(const engine::View& view, std::string_view id);
// Also restarts the timeout.
void SaveLoad(engine::Txn& txn, std::string_view id, Load load);
size_t CountLoads(const engine::View& view);

bool HasAbandonedLoads(const engine::View& view);
void EndAbandonedLoads(engine::Txn& txn);

inline std::string StagedKey(std::string_view id) { return std::string(kStagedPrefix).append(id); }

}  // namespace metastore::types
