// Database: one generation of the state machine's RocksDB instance. A read or write error of
// RocksDB stops the process here, in one place, with a sentence; only "no space" is waited out.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>

#include <array>
#include <atomic>
#include <future>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/compactor.h"
#include "engine/core/view.h"
#include "engine/dead_space.h"
#include "engine/flush/flush_guard.h"
#include "engine/flush/stamps.h"
#include "engine/key_scan.h"
#include "engine/pages/page_store.h"
#include "engine/read_sample.h"
#include "engine/record_cache.h"
#include "engine/write_pace.h"

namespace metastore::engine {

class FullDiskFiles;

struct DatabaseOptions {
  size_t write_buffer_bytes = 64 << 20;
  int background_threads = 2;
  int max_open_files = -1;
  std::shared_ptr<rocksdb::Cache> block_cache;
  size_t record_cache_bytes = 0;
  size_t page_cache_bytes = 0;
  std::shared_ptr<rocksdb::Statistics> statistics = nullptr;
  bool create = false;  // else a missing database is an error
  // So often a write is tried, every 100 ms, when the disk was full and has room again. RocksDB
  // does not always go on by itself (as of 7.8): then the process ends, as a new start helps.
  int max_tries_with_room = 300;
  rocksdb::Env* env = nullptr;  // tests inject faults here
  uint64_t disk_reserve_bytes = 0;
  uint64_t log_floor_bytes = 0;
};

// Safe for any thread but for Write, which has one caller at a time.
class Database {
 public:
  static Result<std::unique_ptr<Database>> Open(const std::string& path,
                                                const DatabaseOptions& options);
  // Flushes what is not on disk, or, after RemoveOnClose, removes the directory instead.
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  bool Get(const rocksdb::ReadOptions& options, Family family, std::string_view key,
           std::string* value) const;
  bool Get(const rocksdb::ReadOptions& options, Family family, std::string_view key,
           rocksdb::PinnableSlice* value) const;
  // `snapshot` may be null: the state of this moment. Bounds as in View::NewIterator.
  // Without `fill_cache`, the blocks that it reads are not added to the block cache.
  std::unique_ptr<Iterator> NewIterator(const rocksdb::Snapshot* snapshot, Family family,
                                        std::string_view lower, std::string_view upper,
                                        bool fill_cache = true) const;

  // Applies the batch in one step. While the disk is full and RocksDB refuses writes because of
  // it, Write waits: the entry is committed, so refusing it is not possible, and the commands
  // that come after it are refused upstream (Replica::DiskNearlyFull).
  // `meta_keys`: those of Family::kMeta in the batch, in its order.
  // False only when it `may_wait` for neither that nor compactions, and has written nothing.
  bool Write(rocksdb::WriteBatch* batch, std::span<const std::string_view> meta_keys,
             bool may_wait = true);
  // From now on the process ends where Write would wait for room. Nothing is lost by that: the log
  // holds what the database lacks.
  void StopWaitingForRoom();
  rocksdb::ColumnFamilyHandle* family(Family family) const {
    return families_[static_cast<size_t>(family)];
  }

  uint64_t FilesAtLevel(size_t level) const;

  // On a full disk the result is kNoSpace, and the flush goes on when there is space.
  Status Flush();
  Status Checkpoint(const std::string& directory);

  // Goes with the generation: its Views read through it as long as they last.
  RecordCache& records() const { return records_; }
  PageStore& pages() const { return pages_; }
  ReadSample& read_sample() const { return read_sample_; }

  // False if no key counts were ever stored for this physical prefix, as for most of them. The Txn
  // sets it before a View can see such counts.
  std::atomic<bool>& has_counts(uint8_t prefix) const { return has_counts_[prefix]; }

  Compactor& compactor() const { return compactor_; }
  FullDiskFiles& files() const { return *files_; }
  DeadSpace& dead_space() { return dead_space_; }
  KeyScan& key_scan() { return key_scan_; }
  Stamps& stamps() { return stamps_; }

  void RemoveOnClose() { remove_on_close_ = true; }
  bool remove_on_close() const { return remove_on_close_; }
  const std::string& path() const { return path_; }
  rocksdb::DB* db() const { return db_.get(); }

  void ResizeWriteBuffer(size_t bytes) const { write_buffer_->SetBufferSize(bytes); }

 private:
  Database(std::string path, const DatabaseOptions& options)
      : path_(std::move(path)),
        max_tries_with_room_(options.max_tries_with_room),
        records_(options.record_cache_bytes),
        pages_(options.page_cache_bytes),
        compactor_(this, options) {}
  bool HasRoomToFlush() const;
  // A failed read or write is the end of the process.
  [[noreturn]] void Fail(const char* doing, const rocksdb::Status& status) const;
  friend class DatabaseIterator;

  const std::string path_;
  const int max_tries_with_room_;
  std::shared_ptr<FullDiskFiles> files_;  // shared with env_
  std::unique_ptr<rocksdb::Env> env_;
  std::shared_ptr<rocksdb::WriteBufferManager> write_buffer_;  // shared with db_
  std::unique_ptr<rocksdb::DB> db_;
  std::array<rocksdb::ColumnFamilyHandle*, kFamilyCount> families_{};
  mutable RecordCache records_;
  mutable PageStore pages_;
  mutable ReadSample read_sample_;
  mutable std::array<std::atomic<bool>, 256> has_counts_{};
  mutable Compactor compactor_;
  WritePace pace_;
  DeadSpace dead_space_;
  KeyScan key_scan_;
  FlushGuard guard_;
  std::mutex flush_mutex_;
  std::future<rocksdb::Status> flush_;  // valid if the last Flush found the disk full
  Stamps stamps_;
  std::atomic<bool> remove_on_close_ = false;
  std::atomic<bool> is_stopping_ = false;
};

}  // namespace metastore::engine
