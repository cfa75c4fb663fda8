// Tombstones: compacts deletions down to the last level, where they and the rows they cover vanish.
//
// RocksDB compacts when new data arrives, so a node that has only deleted would keep the space, and
// its scans would keep stepping over dead rows. It also moves a file that overlaps nothing into the
// last level as it is, tombstones included, and never looks at it again. One thread at a time.
//
// The edits of pages stay behind in the same way, and cost a lookup one file read for each level.
// They are compacted once readers have paid as much for them as a pass would cost. The same holds
// for the whole filters and indexes of older releases, which a rewrite partitions.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"
#include "engine/core/view.h"
#include "engine/reads/lookup_cost.h"

namespace metastore::engine {

class Database;
struct CompactionGoal;

class Tombstones {
 public:
  // A range tombstone covers about this much in files.
  void AddDeadBytes(Family family, uint64_t bytes) {
    families_[static_cast<size_t>(family)].dead_bytes += bytes;
    new_dead_bytes_ += bytes;
  }

  // See Engine::HasManyDeletions, Compact and CountTombstones.
  bool HasManyUnflushed(const Database& database);
  Result<bool> CompactOne(const Database& database, const CompactionGoal& goal);
  Result<uint64_t> Count(const Database& database);
  // The size of the filters and indexes of all tables, as of the last Count.
  uint64_t LookupBytes() const;

 private:
  struct Table {
    uint64_t rows = 0;
    uint64_t deletions = 0;
    bool has_edits = false;
    uint64_t lookup_bytes = 0;
    bool is_partitioned = false;
  };
  struct Survey;
  struct State {
    uint64_t dead_bytes = 0;
    uint64_t lookup_bytes = 0;
    uint64_t reread_bytes = 0;  // what page edits have cost readers, less what was compacted for it
    bool compacting = false;    // until no tombstone is left above the last level
    std::map<std::string, Table> tables;  // by path; reading their properties may need the disk
  };

  uint64_t CountUnflushed(const Database& database) const;
  Result<Survey> SurveyFamily(const Database& database, Family family);
  Result<bool> CompactOne(const Database& database, Family family, const CompactionGoal& goal);

  std::array<State, kFamilyCount> families_;
  LookupCost counted_cost_;
  uint64_t wasted_bytes_ =
      0;  // what lookups have read beyond a few blocks, less what was rewritten
  uint64_t new_dead_bytes_ = 0;  // since HasManyUnflushed last asked for a flush
};

}  // namespace metastore::engine
