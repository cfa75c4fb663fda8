#include "engine/flush/full_disk_files.h"

#include <chrono>
#include <filesystem>
#include <thread>

#include "base/check.h"
#include "base/log.h"
#include "disk/storage.h"

namespace metastore::engine {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

constexpr std::chrono::milliseconds kPause(50);
constexpr uint64_t kPausesPerWarning = 100;

constinit thread_local bool thread_flushes = false;

// RocksDB calls it on the thread that then creates the file.
class FlushListener final : public rocksdb::EventListener {
 public:
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& file) override {
    thread_flushes = file.reason == rocksdb::TableFileCreationReason::kFlush;
  }
  void OnBlobFileCreationStarted(const rocksdb::BlobFileCreationBriefInfo& file) override {
    thread_flushes = file.reason == rocksdb::BlobFileCreationReason::kFlush;
  }
};

}  // namespace

class FullDiskFiles::File final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  // `waiter` is null for a file that does not wait, and `disk` unless a compaction writes it.
  File(std::unique_ptr<rocksdb::FSWritableFile> file, FullDiskFiles* waiter,
       const FullDiskFiles* disk)
      : FSWritableFileOwnerWrapper(std::move(file)), waiter_(waiter), disk_(disk) {}

  IOStatus Append(const rocksdb::Slice& bytes, const IOOptions& options,
                  IODebugContext* dbg) override {
    if (error_.ok() && disk_ != nullptr && disk_->FreeBytes() < disk_->kept_bytes_ + bytes.size()) {
      error_ = IOStatus::NoSpace("the rest is kept for the log");
    }
    while (error_.ok()) {
      // A failed append may have written a part, and has moved the descriptor's offset.
      error_ = has_failed_ ? target()->PositionedAppend(bytes, size_, options, dbg)
                           : target()->Append(bytes, options, dbg);
      if (error_.ok()) break;
      has_failed_ = true;
      if (waiter_ != nullptr && waiter_->PauseAfter(error_)) error_ = IOStatus::OK();
    }
    size_ += bytes.size();
    return IOStatus::OK();
  }
  IOStatus Append(const rocksdb::Slice& bytes, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& /*checksum*/, IODebugContext* dbg) override {
    return Append(bytes, options, dbg);
  }
  // RocksDB would allocate the space of a whole table for even the smallest output.
  void SetPreallocationBlockSize(size_t bytes) override {
    if (disk_ == nullptr) target()->SetPreallocationBlockSize(bytes);
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* dbg) override {
    if (error_.ok()) error_ = target()->RangeSync(offset, bytes, options, dbg);
    return IOStatus::OK();
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* dbg) override {
    return Final(error_.ok() ? target()->Sync(options, dbg) : error_);
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* dbg) override {
    return Final(error_.ok() ? target()->Fsync(options, dbg) : error_);
  }
  IOStatus Close(const IOOptions& options, IODebugContext* dbg) override {
    const IOStatus closed = target()->Close(options, dbg);
    return Final(error_.ok() ? closed : error_);
  }

 private:
  // A failed sync cannot be repeated, because the kernel may have dropped the data.
  IOStatus Final(IOStatus status) const {
    CHECK_MSG(!status.IsNoSpace() || waiter_ == nullptr || !waiter_->waits_,
              "cannot sync a file of " + waiter_->database_path_ + " (" + status.ToString() +
                  "): free some space and restart the node, nothing is lost");
    return status;
  }

  FullDiskFiles* const waiter_;
  const FullDiskFiles* const disk_;
  uint64_t size_ = 0;
  bool has_failed_ = false;
  IOStatus error_;
};

std::shared_ptr<rocksdb::EventListener> FullDiskFiles::NewListener() {
  return std::make_shared<FlushListener>();
}

uint64_t FullDiskFiles::FreeBytes() const {
  std::error_code error;  // the result is then the highest number
  return std::filesystem::space(database_path_, error).available;
}

bool FullDiskFiles::PauseAfter(const IOStatus& status) {
  if (!status.IsNoSpace() || !waits_) return false;
  if (pauses_++ % kPausesPerWarning == 0) {
    log::warn("the disk is full: a flush waits for free space ({})", status.ToString());
  }
  std::this_thread::sleep_for(kPause);
  return true;
}

IOStatus FullDiskFiles::NewWritableFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSWritableFile>* file,
                                        IODebugContext* dbg) {
  storage::ExitIfMoved();
  const bool is_of_flush = std::exchange(thread_flushes, false);
  // CURRENT, which names the manifest, is written as a temporary file.
  const bool is_manifest = path.starts_with(database_path_ + "/MANIFEST") ||
                           (path.ends_with(".dbtmp") && path.find("/OPTIONS") == std::string::npos);
  const bool waits = is_of_flush || is_manifest;
  IOStatus status;
  do {
    status = target()->NewWritableFile(path, options, file, dbg);
  } while (waits && PauseAfter(status));
  if (!status.ok()) return status;
  const bool is_of_compaction = !waits && path.starts_with(database_path_) &&
                                (path.ends_with(".sst") || path.ends_with(".blob"));
  *file = std::make_unique<File>(std::move(*file), waits ? this : nullptr,
                                 is_of_compaction ? this : nullptr);
  return status;
}

IOStatus FullDiskFiles::RenameFile(const std::string& from, const std::string& to,
                                   const IOOptions& options, IODebugContext* dbg) {
  IOStatus status;
  do {
    status = target()->RenameFile(from, to, options, dbg);
  } while (to == database_path_ + "/CURRENT" && PauseAfter(status));
  return status;
}

// RocksDB's own log has the same assertion. The base class opens it with NewWritableFile.
IOStatus FullDiskFiles::NewLogger(const std::string& path, const IOOptions& options,
                                  std::shared_ptr<rocksdb::Logger>* logger, IODebugContext* dbg) {
  return FileSystem::NewLogger(path, options, logger, dbg);  // NOLINT(*-parent-virtual-call)
}

}  // namespace metastore::engine
