#include "engine/database.h"

#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/utilities/table_properties_collectors.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <vector>

#include "base/check.h"
#include "base/last_words.h"
#include "base/log.h"
#include "base/shortcuts.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/blob_files.h"
#include "engine/flush/full_disk_files.h"
#include "engine/hash_memtable.h"
#include "engine/manifest_check.h"
#include "engine/outage_files.h"
#include "engine/read_watch.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/lookup_cost.h"
#include "engine/reads/table_files.h"
#include "engine/rocks.h"
#include "engine/table_format.h"
#include "engine/tree_memtable.h"

namespace metastore::engine {
namespace {

constexpr auto kNoSpaceRetry = std::chrono::milliseconds(100);
constexpr int kNoSpaceRetriesPerWarning = 10;
constexpr int kPollsPerWarning = 1000;
constexpr auto kFlushPoll = std::chrono::milliseconds(10);
constexpr size_t kCompactionReadBytes = 128 << 10;
// Records are in hash order, so each compaction of level 0 rewrites the whole next level. Waiting
// for twice the usual number of files saves much of that, and filters keep lookups cheap meanwhile.
constexpr int kRecordFilesPerCompaction = 8;

rocksdb::CompressionType FastCompression() {
  for (rocksdb::CompressionType type : rocksdb::GetSupportedCompressions()) {
    if (type == rocksdb::kLZ4Compression) return type;
  }
  return rocksdb::kNoCompression;
}

// A failed flush or compaction only makes RocksDB refuse the next write, which an idle
// node may not attempt for a long time.
class StopOnError : public rocksdb::EventListener {
 public:
  void OnBackgroundError(rocksdb::BackgroundErrorReason, rocksdb::Status* error) override {
    // Newer versions of RocksDB can deadlock when they repeat a flush that failed to sync its
    // directory, so that is fatal on a full disk too.
    const bool may_retry =
        FoundNoSpace(*error) && error->ToString().find("fsync: a directory") == std::string::npos;
    if (error->IsCorruption() || (error->IsIOError() && !may_retry)) {
      StopOnFailure("in the background", *error);
    }
  }
};

rocksdb::Options DatabaseWideOptions(const DatabaseOptions& given) {
  rocksdb::Options options;
  SetCommonOptions(&options);
  options.create_if_missing = given.create;
  options.statistics = given.statistics;
  options.env = given.env != nullptr ? given.env : TableFilesEnv();
  options.sst_file_manager = NewFileManager(options.env);
  options.listeners.push_back(std::make_shared<StopOnError>());
  options.listeners.push_back(FullDiskFiles::NewListener());
  options.listeners.push_back(NewTableFormatListener());
  FlushGuard::Configure(&options);
  // The apply role alone writes.
  options.allow_concurrent_memtable_write = false;
  options.write_buffer_manager =
      std::make_shared<rocksdb::WriteBufferManager>(given.write_buffer_bytes);
  // One flush, and at least two compactions. RocksDB starts the second only when it is behind.
  // During a long compaction, it merges the new files of level 0, which would stall writes.
  options.max_background_jobs = 1 + std::max(2, given.background_threads);
  options.compaction_readahead_size = kCompactionReadBytes;
  options.max_open_files = given.max_open_files;
  return options;
}

rocksdb::ColumnFamilyOptions FamilyOptions(const rocksdb::Options& wide,
                                           const DatabaseOptions& given, Family family) {
  rocksdb::ColumnFamilyOptions options(wide);
  // The WriteBufferManager decides when to flush; this only sizes one family's memtable filter.
  options.write_buffer_size = given.write_buffer_bytes;
  // If empty memtables took half of the buffer, each write during a flush would start another.
  options.arena_block_size = std::min<size_t>(given.write_buffer_bytes / 32, 1 << 20);
  WritePace::Configure(&options);
  options.level_compaction_dynamic_level_bytes = true;
  // A smaller first level would overflow with each compaction of level 0.
  options.max_bytes_for_level_base =
      std::max<uint64_t>(given.write_buffer_bytes * kRecordFilesPerCompaction, 64 << 20);
  // Also limits a merged file of level 0, whose filter and index are built in memory.
  options.max_compaction_bytes = std::max<uint64_t>(options.max_bytes_for_level_base, 128 << 20);
  // With zstd, realistic values take a third less space, but reads lose a fifth or more.
  options.compression = FastCompression();

  rocksdb::BlockBasedTableOptions table = PortableTableOptions();
  table.block_cache = given.block_cache;
  table.block_size = 4 << 10;
  // Entries between restart points are delta-encoded, so indexes take less memory.
  table.index_block_restart_interval = 4;
  table.cache_index_and_filter_blocks = true;
  table.cache_index_and_filter_blocks_with_high_priority = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  if (family == Family::kMeta || family == Family::kData) {
    // Most writes look their key up first, and most of those look-ups miss. With the usual 10 bits,
    // a dozen tables together would send one new key in eight to the disk.
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(14));
    table.whole_key_filtering = true;
    table.data_block_index_type = rocksdb::BlockBasedTableOptions::kDataBlockBinaryAndHash;
    options.memtable_prefix_bloom_size_ratio = 0.02;
    options.memtable_whole_key_filtering = true;
  }
  if (family == Family::kData) {
    options.merge_operator = NewPageMerger();
    options.enable_blob_files = true;
    options.min_blob_size = kMinBlobBytes;
    options.blob_compression_type = options.compression;
    options.blob_cache = given.block_cache;
  }
  if (family == Family::kMeta) {
    options.memtable_factory = NewHashMemTableFactory(given.write_buffer_bytes);
    options.level0_file_num_compaction_trigger = kRecordFilesPerCompaction;
  } else {
    options.memtable_factory = NewTreeMemTableFactory();
  }
  options.table_factory = NewTableFormat(table, family == Family::kMeta);
  // Files that are mostly tombstones (queues, the expiry index) are compacted early; scans would
  // walk over them.
  options.table_properties_collector_factories.push_back(
      rocksdb::NewCompactOnDeletionCollectorFactory(/*sliding_window_size=*/4096,
                                                    /*deletion_trigger=*/2048));
  return options;
}

bool HasNoRows(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family) {
  using Properties = rocksdb::DB::Properties;
  for (const std::string& property :
       {Properties::kLiveSstFilesSize, Properties::kNumEntriesActiveMemTable,
        Properties::kNumEntriesImmMemTables}) {
    uint64_t value = 0;
    if (!db->GetIntProperty(family, property, &value) || value != 0) return false;
  }
  return true;
}

// RocksDB's mandatory family holds kSystem.
const std::string& FamilyName(Family family) {
  static const std::string names[kFamilyCount] = {"meta", "data", "index",
                                                  rocksdb::kDefaultColumnFamilyName};
  return names[static_cast<size_t>(family)];
}

// RocksDB checks the sizes of its tables when it opens, but not those of its blob files.
Status CheckBlobSizes(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family) {
  // The iterator keeps a compaction from deleting them meanwhile.
  const std::unique_ptr<rocksdb::Iterator> pin(db->NewIterator({}, family));
  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  for (const rocksdb::BlobMetaData& blob : meta.blob_files) {
    const std::string path = blob.blob_file_path + blob.blob_file_name;
    struct stat about = {};
    if (::stat(path.c_str(), &about) != 0) return ReadFailure(path, errno);
    if (static_cast<uint64_t>(about.st_size) < blob.blob_file_size) {
      return Status::Corruption("the file " + path + " is truncated");
    }
  }
  return Status::Ok();
}

}  // namespace

Result<std::unique_ptr<Database>> Database::Open(const std::string& path,
                                                 const DatabaseOptions& given) {
  rocksdb::Options wide = DatabaseWideOptions(given);
  std::unique_ptr<Database> database(new Database(path, given));
  wide.listeners.push_back(database->dead_space_.NewListener());
  std::vector<rocksdb::ColumnFamilyDescriptor> descriptors;
  for (int i = 0; i < kFamilyCount; ++i) {
    Family family = static_cast<Family>(i);
    descriptors.emplace_back(FamilyName(family), FamilyOptions(wide, given, family));
    database->compactor_.Configure(&descriptors.back().options);
  }
  database->files_ = std::make_shared<FullDiskFiles>(wide.env->GetFileSystem(), path);
  database->write_buffer_ = wide.write_buffer_manager;
  database->env_ = NewWatchedEnv(WaitOutOutages(database->files_));
  wide.env = database->env_.get();
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  rocksdb::Status status = CreateMissingFamilies(wide, path, descriptors);
  if (status.ok()) {
    status = OpenRocks(Access::kReadWrite, wide, path, descriptors, &handles, &database->db_);
  }
  if (!status.ok()) return FromRocks(status, "cannot open the database " + path);
  std::copy(handles.begin(), handles.end(), database->families_.begin());
  database->files_->set_waits(true);
  database->files_->set_kept_bytes(given.log_floor_bytes);
  database->guard_.Attach(database->db(), handles);
  database->pace_.Attach(database->db(), database->families_);
  RETURN_IF_ERROR(database->stamps_.Load(database->db(), handles));
  RETURN_IF_ERROR(CheckBlobSizes(database->db(), database->family(Family::kData)));
  database->pages_.Attach(database->db(), database->family(Family::kData));
  database->dead_space_.Find(*database);
  if (HasNoRows(database->db(), database->family(Family::kMeta))) {
    if (shortcuts::kKeyFilter) database->records_.BeginScan(0);
    database->records_.EndScan();
  }
  return database;
}

Database::~Database() {
  if (!db_) return;
  StopWaitingForRoom();
  if (flush_.valid()) flush_.wait();
  // Nothing is lost when it fails: the Raft log still has what could not be flushed.
  if (!remove_on_close_) {
    Status flushed = Flush();
    if (!flushed.ok()) log::warn("{}", flushed.message());
  }
  for (rocksdb::ColumnFamilyHandle* handle : families_) {
    db_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
  }
  rocksdb::Status status = db_->Close();
  if (!status.ok()) log::warn("closing the database {}: {}", path_, status.ToString());
  db_.reset();
  if (remove_on_close_) {
    Status removed = RemoveOwn(path_, Shape::kDatabase);
    // The next start removes it.
    if (!removed.ok()) log::warn("cannot remove the old generation: {}", removed.ToString());
  }
}

void Database::Fail(const char* doing, const rocksdb::Status& status) const {
  StopOnFailure(std::string("while ") + doing + " " + path_, status);
}

bool Database::Get(const rocksdb::ReadOptions& options, Family family, std::string_view key,
                   std::string* value) const {
  rocksdb::Status status;
  ReadFiles([&] {
    const LookupMeter meter;
    status = db_->Get(options, this->family(family), ToSlice(key), value);
    meter.Count(key.size() + (status.ok() ? value->size() : 0));
  });
  if (status.ok()) return true;
  if (!status.IsNotFound()) [[unlikely]]
    Fail("reading", status);
  return false;
}

bool Database::Get(const rocksdb::ReadOptions& options, Family family, std::string_view key,
                   rocksdb::PinnableSlice* value) const {
  rocksdb::Status status;
  ReadFiles([&] {
    value->Reset();
    const LookupMeter meter;
    status = db_->Get(options, this->family(family), ToSlice(key), value);
    meter.Count(key.size() + value->size());
  });
  if (!status.ok() && !status.IsNotFound()) Fail("reading", status);
  return status.ok();
}

class DatabaseIterator : public Iterator {
 public:
  DatabaseIterator(const Database* database, const rocksdb::Snapshot* snapshot, Family family,
                   std::string_view lower, std::string_view upper, bool fill_cache)
      : database_(database),
        family_(family),
        lower_(lower),
        upper_(upper.empty() ? kStampKey : upper),
        lower_slice_(lower_),
        upper_slice_(upper_) {
    options_.snapshot = snapshot;
    options_.fill_cache = fill_cache;
    options_.iterate_lower_bound = &lower_slice_;
    options_.iterate_upper_bound = &upper_slice_;
    ReadFiles([this] { Open(); });
  }
  bool Valid() const override { return valid_; }
  void Seek(std::string_view key) override {
    Move(nullptr, [this, key] { iterator_->Seek(ToSlice(key)); });
  }
  void SeekForPrev(std::string_view key) override {
    Move(nullptr, [this, key] { iterator_->SeekForPrev(ToSlice(key)); });
  }
  void Next() override {
    Move(KeepPosition(), [this] { iterator_->Next(); });
  }
  void Prev() override {
    Move(KeepPosition(), [this] { iterator_->Prev(); });
  }
  std::string_view key() const override { return ToView(iterator_->key()); }
  std::string_view value() const override { return ToView(iterator_->value()); }

 private:
  void Open() {
    read_error_ = rocksdb::Status::OK();
    const ReadWatch watch(&read_error_);
    const VisibleThrough visible(options_.snapshot != nullptr
                                     ? options_.snapshot->GetSequenceNumber()
                                     : database_->db()->GetLatestSequenceNumber());
    iterator_.reset(database_->db()->NewIterator(options_, database_->family(family_)));
  }
  const std::string* KeepPosition() {
    CHECK(valid_);
    if (DiskWait::current() != nullptr) position_ = key();
    return &position_;
  }
  // A refused read leaves RocksDB's iterator in an undefined state, so a new one repeats the move,
  // starting at the key `from` unless that is null.
  template <class Function>
  void Move(const std::string* from, const Function& move) {
    ReadFiles(
        [&] {
          const ReadWatch watch(&read_error_);
          move();
        },
        [&] {
          Open();
          const ReadWatch watch(&read_error_);
          if (from != nullptr) {
            iterator_->Seek(*from);
            Check();
            CHECK(valid_ && key() == *from);
          }
          move();
        });
    Check();
  }
  void Check() {
    if (!read_error_.ok()) [[unlikely]]
      database_->Fail("iterating over", read_error_);
    valid_ = iterator_->Valid();
    if (!valid_ && !iterator_->status().ok()) [[unlikely]]
      database_->Fail("iterating over", iterator_->status());
  }

  const Database* database_;
  const Family family_;
  std::string lower_, upper_;
  rocksdb::Slice lower_slice_, upper_slice_;
  rocksdb::ReadOptions options_;
  std::string position_;
  std::unique_ptr<rocksdb::Iterator> iterator_;
  bool valid_ = false;
  rocksdb::Status read_error_;
};

std::unique_ptr<Iterator> Database::NewIterator(const rocksdb::Snapshot* snapshot, Family family,
                                                std::string_view lower, std::string_view upper,
                                                bool fill_cache) const {
  return std::make_unique<DatabaseIterator>(this, snapshot, family, lower, upper, fill_cache);
}

void Database::StopWaitingForRoom() {
  is_stopping_ = true;
  files_->set_waits(false);
}

bool Database::HasRoomToFlush() const {
  uint64_t bytes = 0;
  uint64_t unflushed = 0;
  db_->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  return db_->GetEnv()->GetFreeSpace(path_, &bytes).ok() && bytes > 2 * unflushed;
}

bool Database::Write(rocksdb::WriteBatch* batch, std::span<const std::string_view> meta_keys,
                     bool may_wait) {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  options.no_slowdown = true;
  if (!pace_.Await(may_wait)) return false;
  for (int retries = 0, with_room = 0, polls = 0;;) {
    AnnounceInserts(meta_keys);
    rocksdb::Status status = guard_.Write(options, batch);
    AnnounceInserts({});
    if (status.ok()) break;
    // RocksDB refuses a write before it touches a memtable, so the batch can be given again.
    if (!may_wait && (status.IsIncomplete() || status.IsNoSpace())) return false;
    if (status.IsIncomplete() && !FoundNoSpace(status)) {
      pace_.AwaitRocks();
      if (++polls % kPollsPerWarning != 0) continue;
      log::warn("writes wait for the flushes and compactions of {}", path_);
      if (is_stopping_) EndProcess(EXIT_SUCCESS, "stopped while writes waited: nothing is lost");
      continue;
    }
    if (!FoundNoSpace(status)) Fail("writing", status);
    if (is_stopping_) {
      EndProcess(EXIT_SUCCESS, "stopped while the disk of " + path_ + " was full: nothing is lost");
    }
    with_room = HasRoomToFlush() ? with_room + 1 : 0;
    if (with_room > max_tries_with_room_) {
      EndProcess(EXIT_FAILURE, "the disk of " + path_ +
                                   " was full and has free space again, but RocksDB does not "
                                   "resume: restart the node, nothing is lost");
    }
    if (retries++ % kNoSpaceRetriesPerWarning == 0) {
      log::warn("the disk of {} is full: writes wait for free space ({})", path_,
                status.ToString());
    }
    std::this_thread::sleep_for(kNoSpaceRetry);
    guard_.ResumeAfterFullDisk();
  }
  pace_.OnWritten(batch->GetDataSize());
  return true;
}

uint64_t Database::FilesAtLevel(size_t level) const {
  const std::string property =
      rocksdb::DB::Properties::kNumFilesAtLevelPrefix + std::to_string(level);
  uint64_t files = 0;
  for (rocksdb::ColumnFamilyHandle* handle : families_) {
    std::string count;
    if (db_->GetProperty(handle, property, &count))
      files += std::strtoull(count.c_str(), nullptr, 10);
  }
  return files;
}

Status Database::Flush() {
  const std::lock_guard lock(flush_mutex_);
  // The first pause may stem from an attempt before this call.
  const uint64_t full_at = files_->pauses() + 2;
  const auto ends = [&] {
    while (flush_.wait_for(kFlushPoll) != std::future_status::ready) {
      if (files_->pauses() >= full_at) return false;
    }
    return true;
  };
  rocksdb::Status status = rocksdb::Status::NoSpace();
  if (!flush_.valid() || ends()) {
    flush_ = std::async(std::launch::async, [this] {
      const rocksdb::Status first = guard_.FlushAll();
      const bool resumed = FoundNoSpace(first) && !is_stopping_ && guard_.ResumeAfterFullDisk();
      return resumed ? guard_.FlushAll() : first;
    });
    if (ends()) status = flush_.get();
  }
  return FromRocks(status, "cannot flush the database " + path_);
}

Status Database::Checkpoint(const std::string& directory) {
  RETURN_IF_ERROR(Flush());
  RETURN_IF_ERROR(
      FromRocks(guard_.CopyFlushed(directory), "cannot make the checkpoint " + directory));
  return CheckManifests(directory, /*may_be_torn=*/false);
}

}  // namespace metastore::engine
