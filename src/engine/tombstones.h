// Tombstones: compacts deletions down to the last level, where they and the rows they cover vanish.
//
// RocksDB compacts when new data arrives, so a node that has only deleted would keep the space, and
// its scans would keep stepping over dead rows. One thread at a time.
#pragma once

#include <array>
#include <cstdint>

#include "base/status.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Database;

class Tombstones {
 public:
  // A range tombstone covers about this much in files.
  void AddDeadBytes(Family family, uint64_t bytes) {
    families_[static_cast<size_t>(family)].dead_bytes += bytes;
    new_dead_bytes_ += bytes;
  }

  // See Engine::HasManyDeletions and Engine::CompactDeletions.
  bool HasManyUnflushed(const Database& database);
  Result<bool> CompactOne(const Database& database, bool urgent);

 private:
  struct State {
    uint64_t dead_bytes = 0;
    bool compacting = false;  // until no tombstone is left above the last level
  };

  Result<bool> CompactOne(const Database& database, Family family, bool urgent);

  std::array<State, kFamilyCount> families_;
  uint64_t new_dead_bytes_ = 0;  // since HasManyUnflushed last asked for a flush
};

}  // namespace metastore::engine
