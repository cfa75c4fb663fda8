#include "engine/table_check.h"

#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_reader.h>

#include <memory>

#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// RocksDB ignores some failed reads and calls others a corruption, so `failure` keeps the cause.
class DirectTable final : public rocksdb::FSRandomAccessFile {
 public:
  DirectTable(DirectReader* reader, Status* failure) : reader_(reader), failure_(failure) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions&,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext*) const override {
    const Result<std::string_view> bytes = reader_->Read(offset, n);
    *result = rocksdb::Slice(scratch, bytes.ok() ? bytes->copy(scratch, n) : 0);
    if (bytes.ok()) return rocksdb::IOStatus::OK();
    *failure_ = bytes.status();
    return rocksdb::IOStatus::IOError();
  }

 private:
  DirectReader* const reader_;
  Status* const failure_;
};

class DirectFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  DirectFileSystem(DirectReader* reader, Status* failure)
      : FileSystemWrapper(rocksdb::FileSystem::Default()), reader_(reader), failure_(failure) {}
  const char* Name() const override { return "metaStore.DirectFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string&, const rocksdb::FileOptions&,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext*) override {
    *file = std::make_unique<DirectTable>(reader_, failure_);
    return rocksdb::IOStatus::OK();
  }

 private:
  DirectReader* const reader_;
  Status* const failure_;
};

}  // namespace

Status VerifyTable(const std::string& path, const ReadRules& rules) {
  DirectReader file(rules);
  RETURN_IF_ERROR(file.Open(path));
  Status failure;
  const auto env = rocksdb::NewCompositeEnv(std::make_shared<DirectFileSystem>(&file, &failure));
  rocksdb::Options options;
  options.env = env.get();
  // VerifyChecksum skips the partitions of a filter. Open reads them if it has any filter policy.
  rocksdb::BlockBasedTableOptions table;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::ReadOptions read;
  read.readahead_size = DirectReader::kPieceBytes;
  rocksdb::SstFileReader reader(options);
  rocksdb::Status status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum(read);
  RETURN_IF_ERROR(failure);
  return FromRocks(status, "cannot verify the table " + path);
}

}  // namespace metastore::engine
