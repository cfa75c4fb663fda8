// FullDiskFiles: keeps a full disk away from RocksDB's error handling. After a failed flush, Resume
// can hang in versions 7.8 and 11, and 7.8 can fail an assertion in Debian's build. It can also do
// so by writing to a file again after a failed append.
//
// So the writes of flushes and of the manifest wait for space. If the file system reports the lack
// only at their sync, as NFS can, the process exits. Other writes, such as those of compactions,
// must fail to give their space back. They report that only when the file is synced or closed.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

namespace metastore::engine {

// Safe for any thread.
class FullDiskFiles final : public rocksdb::FileSystemWrapper {
 public:
  FullDiskFiles(const std::shared_ptr<rocksdb::FileSystem>& files, std::string database_path)
      : FileSystemWrapper(files), database_path_(std::move(database_path)) {}
  // The database needs it, to tell the files of flushes from those of compactions.
  static std::shared_ptr<rocksdb::EventListener> NewListener();

  // While it is false, as at first, nothing waits.
  void set_waits(bool waits) { waits_ = waits; }
  // A compaction fails as on a full disk if it would leave less than this.
  void set_kept_bytes(uint64_t bytes) { kept_bytes_ = bytes; }
  uint64_t FreeBytes() const;
  // It keeps rising while a write waits.
  uint64_t pauses() const { return pauses_; }

  const char* Name() const override { return "metaStore.FullDiskFiles"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to,
                               const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* dbg) override;
  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* logger,
                              rocksdb::IODebugContext* dbg) override;

 private:
  class File;
  // True: the disk was full, and it is time to try again.
  bool PauseAfter(const rocksdb::IOStatus& status);

  const std::string database_path_;
  std::atomic<bool> waits_ = false;
  std::atomic<uint64_t> pauses_ = 0;
  std::atomic<uint64_t> kept_bytes_ = 0;
};

}  // namespace metastore::engine
