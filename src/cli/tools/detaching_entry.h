// DetachingEntry: the log entry with which `new-cluster` and `restore` separate a group from its
// past. It raises the revision counter (machine/new_history.h), and detaches a shard
// (features/sharding/state/shard_recovery/detach.h). The tools do not change the state themselves:
// it stays the result of the log, so that digests, later members and the log archive all agree.
#pragma once

#include <cstdint>

#include "disk/data_directory.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "wal/log_store.h"

namespace metastore::replica {

inline constexpr char kDetachedAdvice[] =
    "\nIt is a shard, and serves no slot until you run metaStore shard attach.";

struct DetachingEntry {
  static Result<DetachingEntry> Plan(const engine::Engine& engine, const engine::LogStore& log,
                                     int64_t wall_ms);
  int64_t last_wall_ms() const { return now_ms - settings.expiry_offset_ms; }
  // The identity's run must be one in which the node was never started.
  raft::Entry Make(raft::Position at, const engine::Identity& identity) const;

  // Of the last entry before it, so that it changes neither the time nor the settings.
  int64_t now_ms = 0;
  engine::EntrySettings settings;
  bool is_shard = true;  // or an entry in its log can make it one
  int64_t wall_ms = 0;   // the present time
};

}  // namespace metastore::replica
