// WritePace: slows the writer to the rate at which flushes and compactions keep up. One thread at a
// time.
//
// RocksDB's own throttle starts at a fixed rate and changes it in steps. Here each byte costs a
// delay that grows continuously with the backlog, so the rate settles where the backlog stays
// level.
#pragma once

#include <rocksdb/db.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>

namespace metastore::engine {

class WritePace {
 public:
  using Clock = std::chrono::steady_clock;
  // Of one column family.
  struct Backlog {
    uint64_t unflushed_memtables = 0;
    uint64_t level0_files = 0;
    double debt = 0;  // the bytes that compactions must rewrite, as a multiple of a usual amount
  };

  // Turns off RocksDB's throttle, except for a stop far beyond this one's range.
  static void Configure(rocksdb::ColumnFamilyOptions* options);
  static double NsPerByte(const Backlog& backlog);

  void Attach(rocksdb::DB* db, std::span<rocksdb::ColumnFamilyHandle* const> families);
  // Returns when the next write is due. False if it is not, and `may_wait` is false.
  bool Await(bool may_wait) const;
  void OnWritten(size_t bytes);
  // Waits a moment, after RocksDB has refused a write because of its backlog.
  void AwaitRocks() const;

 private:
  void Sleep(Clock::duration time) const;

  rocksdb::DB* db_ = nullptr;
  std::span<rocksdb::ColumnFamilyHandle* const> families_;
  rocksdb::Statistics* statistics_ = nullptr;
  uint64_t level_bytes_ = 0;
  size_t unmeasured_bytes_ = 0;
  double ns_per_byte_ = 0;
  Clock::time_point due_;
};

}  // namespace metastore::engine
