#include "engine/outage_files.h"

#include <span>
#include <string>
#include <utility>

#include "disk/storage.h"

namespace metastore::engine {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

template <class Attempt>
IOStatus Patiently(const Attempt& attempt) {
  IOStatus status;
  storage::RetryAfterOutage([&] {
    status = attempt();
    return !status.ok() && storage::MayPass(status.ToString());
  });
  return status;
}

class PatientFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  IOStatus Read(uint64_t offset, size_t n, const IOOptions& options, rocksdb::Slice* result,
                char* scratch, IODebugContext* dbg) const override {
    return Patiently([&] { return target()->Read(offset, n, options, result, scratch, dbg); });
  }
  IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count, const IOOptions& options,
                     IODebugContext* dbg) override {
    IOStatus status = target()->MultiRead(requests, count, options, dbg);
    for (rocksdb::FSReadRequest& each : std::span(requests, status.ok() ? count : 0)) {
      if (each.status.ok()) continue;
      each.status = Read(each.offset, each.len, options, &each.result, each.scratch, dbg);
    }
    return status;
  }
};

class PatientFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "metaStore.PatientFileSystem"; }

  IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                               IODebugContext* dbg) override {
    IOStatus status =
        Patiently([&] { return target()->NewRandomAccessFile(path, options, file, dbg); });
    if (status.ok()) *file = std::make_unique<PatientFile>(std::move(*file));
    return status;
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> WaitOutOutages(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
  return std::make_shared<PatientFileSystem>(files);
}

}  // namespace metastore::engine
