// Runs in which whole shards are rolled back, restored, lost or down for long, one at a time, while
// slots move, orders are cancelled, users change and nodes fail.
#pragma once

#include <cstdint>
#include <string>

namespace metastore::sharding {

struct IncidentCounts {
  uint64_t rollbacks = 0;
  uint64_t restores = 0;
  uint64_t outages = 0;
  uint64_t losses = 0;
  uint64_t attached = 0;
  uint64_t kept_batches = 0;  // which a source still held when their target was repaired
  uint64_t cancels = 0;
  uint64_t user_changes = 0;
  uint64_t surviving_writes = 0;
};

// Returns the first failure, or nothing. Adds to the counts.
std::string SimulateIncidents(uint64_t seed, IncidentCounts* counts);

}  // namespace metastore::sharding
