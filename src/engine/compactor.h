// Compactor: runs compactions in pieces that fit on the disk. One thread at a time.
//
// A compaction deletes its input only when it ends, and one small table can overlap a whole level.
// Such a table is first split at the boundaries of the tables below it, so that each part can move
// down by itself. Level 0 cannot hold parts, so they go to the empty level above the topmost one.
// RocksDB's own compactions cannot be split, so they pause while they might not fit.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/status.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Database;
struct DatabaseOptions;

class Compactor {
 public:
  using Levels = rocksdb::ColumnFamilyMetaData;
  using Table = rocksdb::SstFileMetaData;

  Compactor(const Database* database, const DatabaseOptions& options);
  void Configure(rocksdb::ColumnFamilyOptions* options) const;

  // Adapts pieces, flushes and RocksDB's compactions to the free space. Call it before each piece.
  Status Adapt();
  // Whether RocksDB's compactions are paused. Any thread.
  bool is_short() const { return is_short_; }
  uint64_t piece_bytes() const { return piece_bytes_; }

  // Whether the level holds more than it should, or a table that is too large for a full disk.
  bool IsOverfull(const Levels& levels, int level) const;
  // What moving the table down would read. In level 0, the older tables move with it.
  static uint64_t InputBytes(const Levels& levels, int level, const Table& table);
  // False if that has recently failed, or must wait for another level.
  bool CanMoveDown(const Levels& levels, int level, const Table& table) const;

  // These return the bytes that they have read. MoveDown may only split the table.
  Result<uint64_t> MoveDown(Family family, const Levels& levels, int level, const Table& table);
  Result<uint64_t> Run(Family family, const std::vector<std::string>& tables, int output_level,
                       std::vector<std::string>* outputs = nullptr);

 private:
  const Database* const database_;
  const uint64_t reserve_bytes_;
  const uint64_t log_floor_bytes_;
  const uint64_t write_buffer_bytes_;
  const uint64_t table_bytes_;
  uint64_t flush_bytes_;
  uint64_t level_bytes_ = 0;  // RocksDB's target for the topmost level below level 0
  uint64_t piece_bytes_ = UINT64_MAX;
  std::atomic<bool> is_short_ = false;
  // Tables that are not split or tried again, until the free space changes or some time has passed.
  std::set<std::string> parts_;
  std::set<std::string> failed_;
  uint64_t tried_free_bytes_ = 0;
  uint64_t steps_ = 0;
};

// The nearest level below `level` that has tables, or else the last.
int LevelBelow(const Compactor::Levels& levels, int level);

}  // namespace metastore::engine
