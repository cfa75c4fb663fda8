#include "engine/flush/flush_guard.h"

#include <rocksdb/listener.h>
#include <rocksdb/utilities/checkpoint.h>

#include <cstdint>
#include <memory>

namespace metastore::engine {
namespace {

// RocksDB's recovery from a full disk flushes from a thread of its own, during a write. From
// version 8 on it can also deadlock with a stalled write.
class NoAutomaticRecovery : public rocksdb::EventListener {
 public:
  // Resume does not clear a compaction's soft error. RocksDB retries the compaction anyway.
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace() &&
        error->severity() == rocksdb::Status::kSoftError) {
      *error = rocksdb::Status::OK();
    }
  }
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status,
                            bool* automatic) override {
    *automatic = false;
  }
};

}  // namespace

void FlushGuard::Configure(rocksdb::DBOptions* options) {
  options->atomic_flush = true;
  options->avoid_flush_during_shutdown = true;
  options->max_bgerror_resume_count = 0;
  options->listeners.push_back(std::make_shared<NoAutomaticRecovery>());
}

void FlushGuard::Attach(rocksdb::DB* db, std::span<rocksdb::ColumnFamilyHandle* const> families) {
  db_ = db;
  families_.assign(families.begin(), families.end());
}

rocksdb::Status FlushGuard::Write(const rocksdb::WriteOptions& options,
                                  rocksdb::WriteBatch* batch) {
  std::unique_lock lock(write_mutex_, std::try_to_lock);
  if (!lock.owns_lock()) {
    if (options.no_slowdown) return rocksdb::Status::Incomplete();
    lock.lock();
  }
  return db_->Write(options, batch);
}

rocksdb::Status FlushGuard::FlushAll() {
  rocksdb::FlushOptions options;
  options.wait = true;
  options.allow_write_stall = true;
  return db_->Flush(options, families_);
}

bool FlushGuard::ResumeAfterFullDisk() {
  const std::lock_guard lock(write_mutex_);
  return db_->Resume().ok();
}

rocksdb::Status FlushGuard::CopyFlushed(const std::string& directory) {
  rocksdb::Checkpoint* checkpoint = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(db_, &checkpoint);
  const std::unique_ptr<rocksdb::Checkpoint> owned(checkpoint);
  constexpr uint64_t kNoFlush = UINT64_MAX;
  return status.ok() ? checkpoint->CreateCheckpoint(directory, kNoFlush) : status;
}

}  // namespace metastore::engine
