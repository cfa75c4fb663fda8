// How pages and their edits are stored in RocksDB.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <memory>

#include "engine/core/page.h"
#include "engine/pages/page_cache.h"

namespace metastore::engine {

// What an operand costs a reader beyond its bytes; part of StoredPage::edit_bytes.
inline constexpr uint32_t kOperandBytes = 32;

// Every process that opens Family::kData needs it.
std::shared_ptr<rocksdb::MergeOperator> NewPageMerger();

// The committed pages of one database. Any thread. A failed read is fatal.
class PageStore {
 public:
  explicit PageStore(size_t cache_bytes) : cache_(cache_bytes) {}
  void Attach(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family) {
    db_ = db;
    family_ = family;
  }

  // Reads a page that the cache lacks, and offers it to the cache. `snapshot` is the one of
  // `commit`, or null with PageCache::kLatest.
  StoredPage Load(const PageId& id, const rocksdb::Snapshot* snapshot, uint64_t commit);
  // Bypasses the cache.
  StoredPage Read(const PageId& id, const rocksdb::Snapshot* snapshot) const;

  PageCache& cache() { return cache_; }
  // Since the last call: the reads of Views beyond a full cache that had to apply stored edits.
  uint64_t TakeMergedReads() { return merged_reads_.exchange(0); }

 private:
  PageCache cache_;
  mutable std::atomic<uint64_t> merged_reads_ = 0;
  rocksdb::DB* db_ = nullptr;
  rocksdb::ColumnFamilyHandle* family_ = nullptr;
};

}  // namespace metastore::engine
