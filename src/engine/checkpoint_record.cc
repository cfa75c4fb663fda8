#include "engine/checkpoint_record.h"

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>

#include <memory>
#include <vector>

#include "disk/file.h"
#include "engine/blob_files.h"
#include "engine/rocks.h"

namespace metastore::engine {

std::optional<std::string> ReadCheckpointRecord(const std::string& directory,
                                                std::string_view system_key) {
  rocksdb::DBOptions options;
  options.info_log = NewSilentLogger();
  std::unique_ptr<rocksdb::DB> db;
  // kSystem is RocksDB's default family.
  const std::vector<rocksdb::ColumnFamilyDescriptor> families = {
      {rocksdb::kDefaultColumnFamilyName, {}}};
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  if (!OpenRocks(Access::kReadOnly, options, directory, families, &handles, &db).ok()) {
    return std::nullopt;
  }
  std::string value;
  rocksdb::Status status = db->Get({}, handles[0], ToSlice(system_key), &value);
  for (rocksdb::ColumnFamilyHandle* handle : handles) {
    db->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  if (!status.ok()) return std::nullopt;
  return value;
}

Status VerifyCheckpoint(const std::string& directory) {
  const Result<std::vector<std::string>> names = ListDirectory(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) RETURN_IF_ERROR(VerifyCheckpointFile(directory, name));
  return Status::Ok();
}

Status VerifyCheckpointFile(const std::string& directory, const std::string& name) {
  if (name.ends_with(".blob")) return VerifyBlobFile(directory + "/" + name);
  if (!name.ends_with(".sst")) return Status::Ok();
  rocksdb::SstFileReader reader{rocksdb::Options()};
  rocksdb::Status status = reader.Open(directory + "/" + name);
  if (status.ok()) status = reader.VerifyChecksum();
  return FromRocks(status, "cannot verify the table " + name);
}

}  // namespace metastore::engine
