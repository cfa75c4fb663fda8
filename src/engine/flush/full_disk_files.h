// FullDiskFiles: keeps a full disk away from the error handling of RocksDB 7.8, which has two
// defects. After a failed flush it can lose track of a queued one, and Resume then waits forever.
// After a failed append it can write to the file again, which fails an assertion in Debian's build.
//
// So the writes of flushes and of the manifest wait for space. Others, such as those of
// compactions, must fail to give their space back. They report that only when the file is synced or
// closed.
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
  // It keeps rising while a write waits.
  uint64_t pauses() const { return pauses_; }

  const char* Name() const override { return "metaStore.FullDiskFiles"; }
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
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
};

}  // namespace metastore::engine
