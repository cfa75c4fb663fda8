#include "engine/checkpoint_record.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "disk/file.h"
#include "engine/blob_files.h"
#include "engine/manifest_check.h"
#include "engine/rocks.h"
#include "engine/table_check.h"

namespace metastore::engine {
namespace {

constexpr int kMaxOpenFiles = 64;
constexpr size_t kMaxCurrentBytes = 256;

// RocksDB starts another MANIFEST at 16 MB.
Status VerifyManifest(const std::string& path, const ReadRules& rules) {
  DirectReader file(rules);
  RETURN_IF_ERROR(file.Open(path));
  const Result<std::string_view> bytes = file.Read(0, file.size());
  RETURN_IF_ERROR(bytes.status());
  const ManifestExtent extent = ExamineManifest(*bytes);
  if (!extent.damaged) return Status::Ok();
  return Status::Corruption(path + " is damaged at byte " + std::to_string(extent.end));
}

}  // namespace

Result<std::vector<std::string>> ListLiveFiles(const std::string& directory) {
  RETURN_IF_ERROR(CheckManifests(directory));
  rocksdb::DBOptions options;
  options.info_log = NewSilentLogger();
  options.max_open_files = kMaxOpenFiles;
  std::vector<std::string> names;
  rocksdb::Status status = rocksdb::DB::ListColumnFamilies(options, directory, &names);
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  families.reserve(names.size());
  for (const std::string& name : names) families.emplace_back(name, rocksdb::ColumnFamilyOptions());
  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  if (status.ok()) {
    status = OpenRocks(Access::kReadOnly, options, directory, families, &handles, &db);
  }
  if (status.ok()) {
    names.clear();
    for (rocksdb::ColumnFamilyHandle* handle : handles) {
      rocksdb::ColumnFamilyMetaData family;
      db->GetColumnFamilyMetaData(handle, &family);
      for (const rocksdb::LevelMetaData& level : family.levels) {
        for (const rocksdb::SstFileMetaData& table : level.files) names.push_back(table.name);
      }
      for (const auto& blob : family.blob_files) names.push_back(blob.blob_file_name);
      db->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
    }
  }
  RETURN_IF_ERROR(FromRocks(status, "cannot read the database " + directory));
  for (std::string& name : names) name.erase(0, name.rfind('/') + 1);
  const Result<std::string> current = ReadSmallFile(directory + "/CURRENT", kMaxCurrentBytes);
  RETURN_IF_ERROR(current.status());
  names.push_back(current->substr(0, current->find('\n')));  // the MANIFEST
  return names;
}

std::optional<std::string> ReadCheckpointRecord(const std::string& directory,
                                                std::string_view system_key, Status* failure) {
  rocksdb::DBOptions options;
  options.info_log = NewSilentLogger();
  std::unique_ptr<rocksdb::DB> db;
  // kSystem is RocksDB's default family.
  const std::vector<rocksdb::ColumnFamilyDescriptor> families = {
      {rocksdb::kDefaultColumnFamilyName, {}}};
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::Status status =
      OpenRocks(Access::kReadOnly, options, directory, families, &handles, &db);
  std::string value;
  if (status.ok()) status = db->Get({}, handles[0], ToSlice(system_key), &value);
  for (rocksdb::ColumnFamilyHandle* handle : handles) {
    db->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  if (status.ok()) return value;
  if (failure != nullptr && !status.IsNotFound()) {
    *failure = FromRocks(status, "cannot read the database " + directory);
  }
  return std::nullopt;
}

Status VerifyCheckpoint(const std::string& directory, std::string_view suspicion,
                        const ReadRules& rules) {
  Result<std::vector<std::string>> names = ListLiveFiles(directory);
  RETURN_IF_ERROR(names.status());
  // RocksDB does not name a damaged blob file.
  std::ranges::sort(*names, std::greater(), [suspicion](const std::string& name) {
    return std::pair(suspicion.find(name) != std::string_view::npos, name.ends_with(".blob"));
  });
  for (const std::string& name : *names) {
    Status verified = VerifyCheckpointFile(directory, name, rules);
    if (verified.ok()) continue;
    // If this is the live database, a compaction may have replaced the file meanwhile.
    const Result<std::vector<std::string>> now = ListLiveFiles(directory);
    if (!now.ok() || std::ranges::count(*now, name) > 0) return verified;
  }
  return Status::Ok();
}

Status VerifyCheckpointFile(const std::string& directory, const std::string& name,
                            const ReadRules& rules) {
  const std::string path = directory + "/" + name;
  if (name.ends_with(".blob")) return VerifyBlobFile(path, rules);
  if (name.ends_with(".sst")) return VerifyTable(path, rules);
  return name.starts_with("MANIFEST-") ? VerifyManifest(path, rules) : Status::Ok();
}

}  // namespace metastore::engine
