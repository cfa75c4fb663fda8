#include "engine/rocks.h"

#include <algorithm>
#include <cstring>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/storage.h"

namespace metastore::engine {
namespace {

// RocksDB keeps a failed system call only as text, and sometimes wraps it in a corruption. A failed
// write or sync is no damage: it stops the node.
bool FoundDamage(const rocksdb::Status& status) {
  constexpr const char* kReads[] = {"cannot read ",    "cannot open ",     "While reading file",
                                    "While pread",     "for random read",  "for sequentially read",
                                    "while link file", "while stat a file"};
  const std::string text = status.ToString();
  const auto has = [&text](const char* part) { return text.find(part) != std::string::npos; };
  if (!has("IO error")) return status.IsCorruption();
  // The whole directory is missing.
  if (has("While open a file for appending") && has(strerror(ENOENT))) return true;
  return std::ranges::any_of(kReads, has) && std::ranges::any_of(kDamageErrors, has, strerror);
}

}  // namespace

bool FoundNoSpace(const rocksdb::Status& status) {
  if (status.IsNoSpace()) return true;
  return status.IsIncomplete() &&
         status.ToString().find(rocksdb::Status::NoSpace().ToString()) != std::string::npos;
}

Status FromRocks(const rocksdb::Status& status, const std::string& what) {
  if (status.ok()) return Status::Ok();
  storage::ExitIfMoved();
  std::string message = what + ": " + status.ToString();
  if (FoundNoSpace(status)) return {Code::kNoSpace, message};
  if (status.IsTryAgain() || status.IsBusy()) return {Code::kBusy, message};
  if (FoundDamage(status)) return Status::Corruption(message);
  if (status.IsInvalidArgument()) return Status::InvalidArgument(message);
  return Status::IoError(message);
}

void StopOnFailure(const std::string& where, const rocksdb::Status& status) {
  const std::string failure =
      "the state machine's database failed " + where + ": " + status.ToString();
  storage::ExitIfMoved();
  if (FoundDamage(status)) Damage::OfProcess().Stop(failure);
  CheckFailed(__FILE__, __LINE__, failure);
}

rocksdb::BlockBasedTableOptions PortableTableOptions() {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  table.index_type = rocksdb::BlockBasedTableOptions::kBinarySearch;
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 1108
  // These change the layout of a block regardless of format_version.
  table.separate_key_value_in_data_block = false;
  table.uniform_cv_threshold = -1;
#endif
  return table;
}

rocksdb::Status OpenRocks(Access access, const rocksdb::DBOptions& options, const std::string& path,
                          const std::vector<rocksdb::ColumnFamilyDescriptor>& families,
                          std::vector<rocksdb::ColumnFamilyHandle*>* handles,
                          std::unique_ptr<rocksdb::DB>* db) {
  std::conditional_t<ROCKSDB_MAJOR >= 10, std::unique_ptr<rocksdb::DB>, rocksdb::DB*> opened{};
  rocksdb::Status status =
      access == Access::kReadOnly
          ? rocksdb::DB::OpenForReadOnly(options, path, families, handles, &opened)
          : rocksdb::DB::Open(options, path, families, handles, &opened);
  if (status.ok()) *db = std::unique_ptr<rocksdb::DB>(std::move(opened));
  return status;
}

rocksdb::Status CreateMissingFamilies(
    const rocksdb::Options& options, const std::string& path,
    const std::vector<rocksdb::ColumnFamilyDescriptor>& families) {
  std::vector<std::string> names;
  if (options.env->FileExists(path + "/CURRENT").ok()) {
    rocksdb::Status listed = rocksdb::DB::ListColumnFamilies(options, path, &names);
    if (!listed.ok()) return listed;
  } else if (options.create_if_missing) {
    names.push_back(rocksdb::kDefaultColumnFamilyName);
  } else {
    return rocksdb::Status::InvalidArgument(path, "does not exist (CURRENT is missing)");
  }
  std::vector<rocksdb::ColumnFamilyDescriptor> present, missing;
  for (const rocksdb::ColumnFamilyDescriptor& family : families) {
    bool there = std::find(names.begin(), names.end(), family.name) != names.end();
    (there ? present : missing).push_back(family);
  }
  if (missing.empty()) return rocksdb::Status::OK();
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status = OpenRocks(Access::kReadWrite, options, path, present, &handles, &db);
  if (!status.ok()) return status;
  for (size_t i = 0; i < missing.size() && status.ok(); ++i) {
    // There may be a handle although it failed.
    rocksdb::ColumnFamilyHandle* handle = nullptr;
    status = db->CreateColumnFamily(missing[i].options, missing[i].name, &handle);
    if (handle != nullptr) handles.push_back(handle);
  }
  for (rocksdb::ColumnFamilyHandle* handle : handles) {
    db->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  rocksdb::Status closed = db->Close();
  return status.ok() ? closed : status;
}

namespace {
class RoomyFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "metaStore.RoomyFileSystem"; }
  rocksdb::IOStatus GetFreeSpace(const std::string&, const rocksdb::IOOptions&, uint64_t* bytes,
                                 rocksdb::IODebugContext*) override {
    *bytes = UINT64_MAX;
    return rocksdb::IOStatus::OK();
  }
};
}  // namespace

std::shared_ptr<rocksdb::SstFileManager> NewFileManager(rocksdb::Env* env) {
  return std::shared_ptr<rocksdb::SstFileManager>(
      rocksdb::NewSstFileManager(env, std::make_shared<RoomyFileSystem>(env->GetFileSystem())));
}

namespace {
class SilentLogger : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};
}  // namespace

std::shared_ptr<rocksdb::Logger> NewSilentLogger() { return std::make_shared<SilentLogger>(); }

void SetCommonOptions(rocksdb::Options* options) {
  options->create_if_missing = true;
  options->paranoid_checks = true;
#if ROCKSDB_MAJOR < 9
  // Nobody reads the OPTIONS file, but RocksDB syncs the directory with it, and a sync that failed
  // must not pass. Later versions report the failure by default.
  options->fail_if_options_file_error = true;
#endif
  options->max_file_opening_threads = 2;
  // One thread writes, so memtable inserts need no coordination.
  options->allow_concurrent_memtable_write = false;
  options->enable_write_thread_adaptive_yield = false;
  options->enable_pipelined_write = false;
  options->unordered_write = false;
  options->bytes_per_sync = 1 << 20;
  options->info_log_level = rocksdb::WARN_LEVEL;
  options->max_log_file_size = 1 << 20;
  options->keep_log_file_num = 2;
  options->stats_dump_period_sec = 0;
  options->stats_persist_period_sec = 0;
  options->max_manifest_file_size = 16 << 20;
}

Status ChangeOptions(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                     const std::unordered_map<std::string, std::string>& options) {
  const rocksdb::Status status = db->SetOptions(family, options);
  // The options take effect even if their file does not fit on the disk, and nothing reads it.
  if (status.ToString().find(rocksdb::Status::NoSpace().ToString()) != std::string::npos) {
    return Status::Ok();
  }
  return FromRocks(status, "cannot configure compactions");
}

bool HasLiveSnapshotBelow(rocksdb::DB* db, rocksdb::SequenceNumber sequence) {
  uint64_t oldest = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  return oldest != 0 && oldest < sequence;
}

}  // namespace metastore::engine
