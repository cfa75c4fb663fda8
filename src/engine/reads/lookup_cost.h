// Counts the point lookups that reach RocksDB, and the bytes that they read from files, whether or
// not the kernel has those cached. Scans, compactions, snapshots and backups are not counted.
#pragma once

#include <cstddef>
#include <cstdint>

namespace metastore::engine {

struct LookupCost {
  uint64_t lookups = 0;
  uint64_t read_bytes = 0;
  // The part of read_bytes beyond the size of what was found. Large values do not raise it.
  uint64_t excess_bytes = 0;
};

// Of the whole process. A thread reports the lookups that read no file in batches of 64.
LookupCost TotalLookupCost();

// Measures one call into RocksDB, on the thread that makes it.
class LookupMeter {
 public:
  static void OnFileRead(size_t bytes) { bytes_of_thread_ += bytes; }
  // Call it when RocksDB has returned. A refused ReadAttempt adds only the bytes that it read.
  void Count(size_t found_bytes) const;

 private:
  static constinit inline thread_local uint64_t bytes_of_thread_ = 0;
  const uint64_t bytes_before_ = bytes_of_thread_;
};

}  // namespace metastore::engine
