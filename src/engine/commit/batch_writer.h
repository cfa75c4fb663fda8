// BatchWriter: turns SealedWrites into one WriteBatch and writes it, on the caller's thread or on a
// thread of its own. At most one batch is pending, so batches reach RocksDB in order. Apply role.
//
// The background thread never waits for compactions or a full disk. It leaves a batch that RocksDB
// refuses to Finish.
#pragma once

#include <rocksdb/write_batch.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "base/task_pool.h"
#include "engine/commit/sealed_writes.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Database;

class BatchWriter {
 public:
  // The database must outlive the writer or the next Attach.
  explicit BatchWriter(Database* database) : database_(database) {}
  ~BatchWriter() { Join(); }
  BatchWriter(const BatchWriter&) = delete;
  BatchWriter& operator=(const BatchWriter&) = delete;

  // Continues with another database. A pending batch may be dropped.
  void Attach(Database* database);

  // Begins a batch, which the caller fills before its next call. None may be pending.
  SealedWrites* Begin();
  // Lets the background thread write the pending batch.
  void Start();
  // Returns when no batch is pending, and writes it unless the background thread has begun to.
  // False only if it `may_wait` for no disk and would have to. The batch then stays pending.
  bool Finish(bool may_wait = true) { return !pending_ || FinishPending(may_wait); }
  // Finishes the pending batch, so that RocksDB has it. A wait goes through the thread's DiskWait.
  void BeforeRead();

 private:
  enum class Progress : uint8_t { kSealed, kEncoded, kWritten };
  struct Place {
    uint64_t high, low;  // the first bytes of the key, which decide nearly every comparison
    size_t position;
  };

  bool FinishPending(bool may_wait);
  void Join();
  void Write(bool may_wait);
  void Encode();
  void EncodeRows(Family family);
  void EncodePages();
  void Clear();

  bool pending_ = false;
  TaskPool thread_{"commit", 1};
  // From Start until Join. Whoever comes first writes the batch, and the thread may come much
  // later.
  std::shared_ptr<std::once_flag> started_;

  // These belong to the background thread from Start until Join.
  Database* database_;
  Progress progress_ = Progress::kWritten;
  SealedWrites writes_;
  rocksdb::WriteBatch batch_;
  std::vector<std::string_view> meta_keys_;  // in the order of the batch
  std::vector<Place> order_;
};

}  // namespace metastore::engine
