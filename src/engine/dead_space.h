// DeadSpace: the ranges that DeleteDeadRange removed from a database and whose files still take
// room. A range tombstone hides its rows at once, but their files go only when it has been
// compacted with them, level by level, and RocksDB would do that when later writes come to their
// neighbourhood. Here the files are marked, so that it does so soon.
//
// It also removes deleted data from the block and page caches. They may take all free memory, so
// they would otherwise grow for as long as the node writes, however little data it has.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/view.h"
#include "engine/tombstones.h"

namespace metastore::engine {

class Database;

class DeadSpace {
 public:
  // What is smaller waits for RocksDB. More ranges at once do, too.
  static constexpr uint64_t kLeastBytes = 16 << 20;
  static constexpr size_t kMaxRanges = 1024;

  // Of a database that was just opened: the tombstones that its files hold. Where the dead rows
  // are between the live ones is not known any more.
  void Find(const Database& database);
  // A range that was just removed. Any thread.
  void Add(Family family, std::string_view from, std::string_view to);

  // Marks the files of the ranges one level further, and forgets the ranges that are small by now.
  // One thread at a time.
  Status Reclaim(Database* database);
  // For the small ranges, and single rows. Same thread.
  Tombstones& tombstones() { return tombstones_; }

  // Reports deleted files to this object, which must outlive the RocksDB instance.
  std::shared_ptr<rocksdb::EventListener> NewListener();
  // Erases their blocks, once there are enough files to pay for a walk over the cache. Same thread.
  void SweepBlocks(rocksdb::DB* db, rocksdb::Cache* cache);

 private:
  // A View that lasts can hold a range for long; it is not waited for without end.
  static constexpr int kTries = 1000;
  static constexpr int kTriesOfFound = 8;  // RocksDB has at most 7 levels
  static constexpr int kMaxWaits = 30;
  // Walking over this much of the block cache costs less than writing one file.
  static constexpr size_t kSweptBytesPerFile = 128 << 20;
  static constexpr size_t kMaxDeletedFiles = 1 << 16;  // the blocks of further ones stay cached
  struct Range {
    Family family;
    std::string from, to;
    bool flushed = false;  // its tombstone is in a file
    int tries_left = kTries;
  };

  Tombstones tombstones_;
  int waits_ = 0;  // calls in a row that found compactions under way
  std::map<std::string, uint64_t> old_tables_;  // of earlier runs: path to cache key prefix
  std::mutex mutex_;
  std::vector<Range> ranges_;
  std::vector<std::string> deleted_files_;
};

}  // namespace metastore::engine
