// FlushGuard: the only code that makes RocksDB flush. There is no WAL, so a flush that takes some
// families of a write batch and leaves others makes a restart apply that batch twice, or in part.
//
// When RocksDB before 8.1 chooses the families itself, it takes those that hold rows at that
// moment, and only then waits for a write in flight. Each call that can flush is therefore made
// safe here:
//
//   Flush             names all families
//   Resume            never runs during a write, and RocksDB's automatic recovery is off
//   CreateCheckpoint  follows a Flush, and is told not to flush
//   a full memtable   is flushed by the writing thread, between two batches
//
// Other such calls, among them CompactRange, are not used. tests/engine/flush/flush_guard_test.cc
// checks that in the sources.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <mutex>
#include <span>
#include <string>
#include <vector>

namespace metastore::engine {

// Safe for any thread after Attach.
class FlushGuard {
 public:
  // Sets the options that the guard relies on.
  static void Configure(rocksdb::DBOptions* options);
  void Attach(rocksdb::DB* db, std::span<rocksdb::ColumnFamilyHandle* const> families);

  // With `options.no_slowdown` the result is Incomplete while Resume runs.
  rocksdb::Status Write(const rocksdb::WriteOptions& options, rocksdb::WriteBatch* batch);
  // Returns when all earlier writes are durable.
  rocksdb::Status FlushAll();
  // Clears the error of a full disk, if the memtables can now be flushed.
  bool ResumeAfterFullDisk();
  // Links the files into a new directory. Writes since the last flush are not in the copy.
  rocksdb::Status CopyFlushed(const std::string& directory);

 private:
  rocksdb::DB* db_ = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
  std::mutex write_mutex_;
};

}  // namespace metastore::engine
