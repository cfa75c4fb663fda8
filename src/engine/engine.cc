#include "engine/engine.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/statistics.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <mutex>
#include <utility>

#include "base/check.h"
#include "base/mailbox.h"
#include "base/os/thread.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "engine/blob_files.h"
#include "engine/cache_shares.h"
#include "engine/commit/batch_writer.h"
#include "engine/core/system_keys.h"
#include "engine/database.h"
#include "engine/generation.h"
#include "engine/manifest_check.h"
#include "engine/reads/client_read.h"
#include "engine/reads/dry_runner.h"
#include "engine/rocks.h"
#include "engine/txn_impl.h"

namespace metastore::engine {
namespace {

// One RocksDB snapshot, shared by every View taken between two commits. On a node that only reads
// no View then touches RocksDB's mutex.
class SharedSnapshot {
 public:
  SharedSnapshot(std::shared_ptr<const Database> database, uint64_t commit,
                 const DatabaseMap& databases)
      : database_(std::move(database)),
        commit_(commit),
        snapshot_(database_->db()->GetSnapshot()),
        databases_(databases) {
    read_options_.snapshot = snapshot_;
  }
  ~SharedSnapshot() { database_->db()->ReleaseSnapshot(snapshot_); }
  SharedSnapshot(const SharedSnapshot&) = delete;
  SharedSnapshot& operator=(const SharedSnapshot&) = delete;

  const Database& database() const { return *database_; }
  // The last commit that is surely in it. There may be one more, whose number is not out yet.
  uint64_t commit() const { return commit_; }
  const rocksdb::Snapshot* snapshot() const { return snapshot_; }
  const rocksdb::ReadOptions& read_options() const { return read_options_; }
  const DatabaseMap& databases() const { return databases_; }

 private:
  std::shared_ptr<const Database> database_;
  const uint64_t commit_;
  const rocksdb::Snapshot* snapshot_;
  rocksdb::ReadOptions read_options_;
  DatabaseMap databases_;
};

class SnapshotView final : public View {
 public:
  SnapshotView(std::shared_ptr<const SharedSnapshot> shared, LogTime logged, int64_t now_ms)
      : shared_(std::move(shared)) {
    SetTime(logged, now_ms);
  }
  bool Get(Family family, std::string_view key, std::string* value) const override {
    const Database& database = shared_->database();
    if (!RecordCache::Keeps(family)) {
      return database.Get(shared_->read_options(), family, key, value);
    }
    MarkRead(family, key);
    const RecordCache::Answer answer =
        database.records().Find(family, key, shared_->commit(), value);
    if (answer == RecordCache::Answer::kFound) {
      if (database.read_sample().is_open()) database.read_sample().Add(family, key);
      return true;
    }
    if (answer == RecordCache::Answer::kAbsent) return false;
    rocksdb::ReadOptions options = shared_->read_options();
    options.fill_cache = family != Family::kMeta || ClientRead::FillsBlockCache();
    if (!database.Get(options, family, key, value)) return false;
    database.records().Fill(family, key, *value, shared_->commit());
    return true;
  }
  PinnedBytes Pin(Family family, std::string_view key) const override {
    struct Pinned {
      std::shared_ptr<const SharedSnapshot> snapshot;  // keeps the database open
      rocksdb::PinnableSlice value;
      std::unique_ptr<rocksdb::Iterator> unflushed;
      std::string_view bytes;
    };
    const auto pin = std::make_shared<Pinned>();
    pin->snapshot = shared_;
    // Get would copy a value out of the memtable, whereas an iterator points into it. The iterator
    // must not walk far over deleted rows. No caller asks for a row of a dead range.
    const Database& database = shared_->database();
    rocksdb::ReadOptions options = shared_->read_options();
    options.read_tier = rocksdb::kMemtableTier;
    options.max_skippable_internal_keys = 16;
    options.ignore_range_deletions = true;
    pin->unflushed.reset(database.db()->NewIterator(options, database.family(family)));
    pin->unflushed->Seek(ToSlice(key));
    const bool found = pin->unflushed->Valid() && ToView(pin->unflushed->key()) == key;
    if (!found && !database.Get(shared_->read_options(), family, key, &pin->value)) return nullptr;
    pin->bytes = ToView(found ? pin->unflushed->value() : pin->value);
    return {pin, &pin->bytes};
  }
  PageRef GetPage(const PageId& id) const override { return MarkRead(id, FindPage(id)); }
  PageRef PeekPage(const PageId& id) const override {
    return shared_->database().pages().cache().Peek(id, shared_->commit());
  }
  void PrefetchPages(std::span<const PageId> ids) const override {
    shared_->database().pages().cache().Prefetch(ids);
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    return shared_->database().NewIterator(shared_->snapshot(), family, lower, upper);
  }
  uint64_t skipped_rows() const override {
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
  }
  const DatabaseMap& databases() const override { return shared_->databases(); }
  KeyCounts Counts(uint8_t prefix) const override {
    if (!shared_->database().has_counts(prefix)) return {};
    std::string value;
    if (!Get(Family::kSystem, CountsKey(prefix), &value)) return {};
    std::optional<KeyCounts> counts = DecodeCounts(value);
    CHECK_MSG(counts.has_value(), "a key count in " + shared_->database().path() + " is damaged");
    return *counts;
  }

 private:
  static constexpr size_t kRecentPages = 32;
  static constexpr size_t kMaxRecentPageBytes = 8 << 10;

  PageRef FindPage(const PageId& id) const {
    if (recent_pages_.empty()) recent_pages_.resize(kRecentPages);
    auto& [recent_id, recent] = recent_pages_[id.Hash() % kRecentPages];
    if (recent_id == id) return recent;
    PageStore& pages = shared_->database().pages();
    PageRef page = pages.cache().Get(id, shared_->commit());
    if (page == nullptr) {
      page = pages.Load(id, shared_->snapshot(), shared_->commit()).page;
      if (page == nullptr) return nullptr;
    } else if (ReadSample& sample = shared_->database().read_sample(); sample.is_open()) {
      sample.Add(id);
    }
    if (page->bytes() > kMaxRecentPageBytes) return page;
    if (recent != nullptr && recent->level() > page->level()) return page;
    recent_id = id;
    return recent = std::move(page);
  }

  std::shared_ptr<const SharedSnapshot> shared_;
  // Once a root has changed, the cache no longer has this View's version of it.
  mutable std::vector<std::pair<PageId, PageRef>> recent_pages_;
};

// Closes and removes replaced generations in a thread of its own: the last View of one may be
// dropped by an io thread, which must not wait for the deletion of gigabytes.
// Kept by the engine and by every generation, so that Views may be dropped after the engine.
class Reaper {
 public:
  ~Reaper() {
    databases_.Close();
    if (thread_.joinable()) thread_.Join();
  }
  void Take(std::unique_ptr<Database> database) {
    std::call_once(started_, [this] { thread_ = os::Thread([this] { Run(); }); });
    databases_.Put(std::move(database));
  }

 private:
  void Run() {
    std::vector<std::unique_ptr<Database>> taken;
    do {
      databases_.WaitAndTakeAll(&taken);
    } while (!taken.empty());
  }

  Mailbox<std::unique_ptr<Database>> databases_;
  std::once_flag started_;
  os::Thread thread_;
};

// The generation's owner: the engine and the snapshots of it share it.
std::shared_ptr<Database> Share(std::unique_ptr<Database> database,
                                std::shared_ptr<Reaper> reaper) {
  return {database.release(), [reaper = std::move(reaper)](Database* last) {
            std::unique_ptr<Database> owned(last);
            if (owned->remove_on_close()) reaper->Take(std::move(owned));
          }};
}

constexpr uint64_t kLeastCacheBytes = 4 << 20;

// What each cache adds to its claim (engine/cache_shares.h) for misses that more memory would have
// avoided. The amounts are in proportion to the cost of such a miss.
class Earnings {
 public:
  // Since the last call.
  CacheSizes Take(const Database& database, const rocksdb::Statistics& counters) {
    // RocksDB does not say which misses repeat, but more memory cannot help where it has no hits.
    const auto avoidable = [&](rocksdb::Tickers hits, rocksdb::Tickers misses, Counts* before) {
      return std::min(Growth(counters.getTickerCount(hits), &before->first),
                      Growth(counters.getTickerCount(misses), &before->second));
    };
    const uint64_t blocks =
        avoidable(rocksdb::BLOCK_CACHE_DATA_HIT, rocksdb::BLOCK_CACHE_DATA_MISS, &blocks_);
    const uint64_t blob_bytes = avoidable(rocksdb::BLOB_DB_CACHE_BYTES_READ,
                                          rocksdb::BLOB_DB_CACHE_BYTES_WRITE, &blob_bytes_);
    return {kBlockBytes * blocks + blob_bytes / 2,
            kRecordBytes * Growth(database.records().repeated_misses(), &records_),
            kPageBytes * Growth(database.pages().cache().GetStats().repeated_misses, &pages_)};
  }

 private:
  static constexpr uint64_t kBlockBytes = 256;
  static constexpr uint64_t kRecordBytes = 8 << 10;
  static constexpr uint64_t kPageBytes = 16 << 10;
  using Counts = std::pair<uint64_t, uint64_t>;

  // The counters of a new generation start again at 0.
  static uint64_t Growth(uint64_t now, uint64_t* before) {
    return now - std::min(now, std::exchange(*before, now));
  }

  Counts blocks_;
  Counts blob_bytes_;
  uint64_t records_ = 0;
  uint64_t pages_ = 0;
};

class EngineImpl final : public Engine {
 public:
  EngineImpl(EngineOptions options, DatabaseOptions database_options, uint64_t generation,
             std::unique_ptr<Database> database)
      : options_(std::move(options)),
        database_options_(std::move(database_options)),
        generation_(generation),
        database_(Share(std::move(database), reaper_)),
        writer_(database_.get()),
        txn_(database_.get(), &writer_) {
    committed_time_ = next_time_ = TxnTime();
    committed_databases_ = txn_.databases();
  }

  std::unique_ptr<View> NewView(int64_t now_ms) const override {
    std::shared_ptr<const SharedSnapshot> shared;
    LogTime logged;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      TakeSnapshot();
      shared = snapshot_;
      const bool has_next = shared->snapshot()->GetSequenceNumber() > sequence_before_next_;
      logged = has_next ? next_time_ : committed_time_;
    }
    return std::make_unique<SnapshotView>(std::move(shared), logged, now_ms);
  }

  Txn& txn() override { return txn_; }

  std::unique_ptr<View> NewTxnView() override {
    if (history_ == nullptr) {
      history_ = std::make_shared<TxnHistory>();
      // RocksDB then holds all that was sealed, which may be more than other Views show.
      writer_.Finish();
      below_history_ = std::make_shared<const SharedSnapshot>(database_, sealed_, DatabaseMap());
    }
    txn_.AddChangesTo(history_.get());
    auto below = std::make_unique<SnapshotView>(below_history_, TxnTime(), /*now_ms=*/0);
    return TxnHistory::NewView(history_, std::move(below), txn_);
  }

  bool Commit(bool may_wait) override {
    if (txn_.empty() && staged_bytes_ == 0) return true;
    if (!writer_.Finish(may_wait)) return false;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      next_time_ = TxnTime();
      sequence_before_next_ = database_->db()->GetLatestSequenceNumber();
    }
    if (!txn_.empty()) {
      // A snapshot taken after the write would not match the database map and the cached pages.
      if (txn_.databases_changed() || txn_.changes_pages()) HoldViews();
      Seal();
    }
    if (!writer_.Finish(may_wait)) {
      HoldViews();
      return false;
    }
    staged_bytes_ = 0;
    std::shared_ptr<const SharedSnapshot> old;
    std::lock_guard<std::mutex> lock(mutex_);
    commit_.store(sealed_);
    committed_databases_ = txn_.databases();
    committed_time_ = next_time_;
    old = std::move(snapshot_);
    return true;
  }

  void Stage() override {
    if (txn_.empty()) return;
    writer_.Finish();
    HoldViews();
    Seal();
    writer_.Start();
  }
  size_t staged_bytes() const override { return staged_bytes_; }
  size_t edit_bytes() const override { return std::min(txn_.edit_bytes(), txn_.bytes()); }

  void StopWaitingForRoom() override { database()->StopWaitingForRoom(); }

  std::optional<std::string> ReadFlushed(std::string_view system_key) const override {
    rocksdb::ReadOptions options;
    options.read_tier = rocksdb::kPersistedTier;
    std::string value;
    if (!database()->Get(options, Family::kSystem, system_key, &value)) return std::nullopt;
    return value;
  }

  Status Flush() override { return database()->Flush(); }
  Status ReclaimSpace() override {
    std::shared_ptr<Database> database = this->database();
    database->key_scan().Step(*database, commit_.load());
    database->dead_space().SweepBlocks(database->db(), database_options_.block_cache.get());
    return database->dead_space().Reclaim(database.get());
  }
  bool HasManyDeletions() const override {
    std::shared_ptr<Database> database = this->database();
    return database->dead_space().tombstones().HasManyUnflushed(*database);
  }
  Result<bool> Compact(const CompactionGoal& goal) override {
    std::shared_ptr<Database> database = this->database();
    return database->dead_space().tombstones().CompactOne(*database, goal);
  }
  Result<uint64_t> CountTombstones() override {
    std::shared_ptr<Database> database = this->database();
    Result<uint64_t> count = database->dead_space().tombstones().Count(*database);
    lookup_bytes_ = database->dead_space().tombstones().LookupBytes();
    return count;
  }
  Result<bool> CollectBlobs(bool urgent) override {
    return CollectBlobGarbage(*database(), urgent);
  }
  Status Checkpoint(const std::string& directory) override {
    return database()->Checkpoint(directory);
  }

  Status Install(const std::string& directory) override {
    CHECK(txn_.empty());
    uint64_t generation = generation_ + 1;
    std::string db = PathOf(options_.directory, Part::kState);
    std::string path = db + "/" + GenerationName(generation);
    while (CheckOwn(path, Shape::kDatabase).code() == Code::kAlreadyExists) {
      path = db + "/" + GenerationName(++generation);
    }
    RETURN_IF_ERROR(RemoveOwn(path, Shape::kDatabase));
    RETURN_IF_ERROR(Rename(directory, path));
    // Opened before it is named: a checkpoint that RocksDB does not accept changes nothing.
    Result<std::unique_ptr<Database>> opened = Database::Open(path, database_options_);
    Status named = opened.status();
    if (named.ok()) {
      CHECK_OK(SyncDirectory(db));
      named = WriteFileAtomically(db + "/CURRENT", GenerationName(generation) + "\n");
    }
    if (!named.ok()) {
      if (opened.ok()) opened->reset();
      // Unless the snapshot itself is at fault, the caller may try again.
      const bool keeps = opened.ok() || named.code() == Code::kNoSpace;
      RETURN_IF_ERROR(keeps ? Rename(path, directory) : RemoveOwn(path, Shape::kDatabase));
      return named;
    }
    database_->RemoveOnClose();
    generation_ = generation;
    std::shared_ptr<Database> database = Share(std::move(*opened), reaper_);
    writer_.Attach(database.get());
    staged_bytes_ = 0;
    EndHistory();
    txn_.Attach(database.get());
    std::shared_ptr<const SharedSnapshot> old_snapshot;
    {
      std::lock_guard<std::mutex> lock(mutex_);
      std::swap(database, database_);
      commit_.store(sealed_);
      old_snapshot = std::move(snapshot_);
      committed_time_ = next_time_ = TxnTime();
      committed_databases_ = txn_.databases();
    }
    const std::lock_guard<std::mutex> lock(resize_mutex_);
    // Views of the old state may last long, but their caches would no longer be counted.
    database->records().Limit(0);
    database->pages().cache().Resize(0);
    database_options_.block_cache->EraseUnRefEntries();
    ApplyCacheSizes();
    return Status::Ok();
  }

  void VisitWrittenRecords(const VisitRecord& visit) const override {
    for (const Overlay::Write& write : txn_.records().writes()) {
      visit(write.key, write.value ? &*write.value : nullptr);
    }
  }

  void DropCaches() override {
    const std::lock_guard<std::mutex> lock(resize_mutex_);
    for (const CacheSizes& step : {CacheSizes(), sizes_}) {
      sizes_ = step;
      ApplyCacheSizes();
    }
  }

  void ResizeCaches(const CacheSizes& sizes) override {
    const std::lock_guard<std::mutex> lock(resize_mutex_);
    sizes_ = sizes;
    ApplyCacheSizes();
  }

  void FitCaches(const CacheRoom& room) override {
    const std::lock_guard<std::mutex> lock(resize_mutex_);
    if (room.write_buffer_bytes != 0) {
      // Memtables keep the layout that they were given at start, which fits only this range.
      const size_t first = database_options_.write_buffer_bytes;
      database()->ResizeWriteBuffer(std::clamp(room.write_buffer_bytes, first / 4, first));
    }
    const CacheSizes held = CachedBytes();
    const CacheSizes earned = earnings_.Take(*database(), *database_options_.statistics);
    // A lookup that misses the filters and indexes reads a block of them in each level.
    const CacheUse blocks = {held.block_bytes, earned.block_bytes, lookup_bytes_ * 3 / 2,
                             room.is_block_fixed, /*keeps_what_it_takes=*/false};
    const CacheUse records = {held.record_bytes, earned.record_bytes, 0, room.is_record_fixed};
    const CacheUse pages = {held.page_bytes, earned.page_bytes, 0, room.is_page_fixed};
    const CacheShares::Limits limits = shares_.Divide(room.bytes, {blocks, records, pages});
    limits_ = {limits[0], limits[1], limits[2]};
    ApplyCacheSizes();
  }

  CacheSizes CachedBytes() const override {
    const std::shared_ptr<Database> database = this->database();
    return {database_options_.block_cache->GetUsage(), database->records().bytes(),
            database->pages().cache().GetStats().bytes};
  }

  std::string TakeReadSample() override { return database()->read_sample().Take(); }

  EngineStats Stats() const override {
    std::shared_ptr<Database> database = this->database();
    rocksdb::DB* db = database->db();
    auto sum = [db](const rocksdb::Slice& property) {
      uint64_t value = 0;
      return db->GetAggregatedIntProperty(property, &value) ? value : 0;
    };
    EngineStats stats;
    stats.memtable_bytes = sum(rocksdb::DB::Properties::kSizeAllMemTables);
    stats.sst_bytes = sum(rocksdb::DB::Properties::kLiveSstFilesSize);
    stats.table_reader_bytes = sum(rocksdb::DB::Properties::kEstimateTableReadersMem);
    stats.pending_compaction_bytes = sum(rocksdb::DB::Properties::kEstimatePendingCompactionBytes);
    stats.block_cache_bytes = database_options_.block_cache->GetUsage();
    stats.record_cache_bytes = database->records().bytes();
    stats.record_cache_hits = database->records().hits();
    stats.record_cache_misses = database->records().misses();
    const PageCache::Stats pages = database->pages().cache().GetStats();
    stats.page_cache_bytes = pages.bytes;
    stats.page_cache_hits = pages.hits;
    stats.page_cache_misses = pages.misses;
    const rocksdb::Statistics& counters = *database_options_.statistics;
    stats.block_cache_hits = counters.getTickerCount(rocksdb::BLOCK_CACHE_HIT);
    stats.block_cache_misses = counters.getTickerCount(rocksdb::BLOCK_CACHE_MISS);
    stats.write_stall_ns = 1000 * counters.getTickerCount(rocksdb::STALL_MICROS);
    stats.blob_bytes = sum(rocksdb::DB::Properties::kLiveBlobFileSize);
    for (size_t level = 0; level < stats.files_per_level.size(); ++level) {
      stats.files_per_level[level] = database->FilesAtLevel(level);
    }
    uint64_t stopped = 0;
    db->GetIntProperty(rocksdb::DB::Properties::kIsWriteStopped, &stopped);
    stats.write_stopped = stopped != 0;
    stats.written_bytes = counters.getTickerCount(rocksdb::BYTES_WRITTEN);
    stats.is_short_of_space = database->compactor().is_short();
    stats.has_old_view = HasLiveSnapshotBelow(db, db->GetLatestSequenceNumber());
    return stats;
  }

 private:
  void Seal() {
    staged_bytes_ += std::max<size_t>(1, txn_.bytes());
    txn_.Seal(++sealed_);
    EndHistory();
  }
  void EndHistory() {
    history_.reset();
    below_history_.reset();
  }

  // Views get the state of the last Commit until the next one has succeeded.
  void HoldViews() {
    std::lock_guard<std::mutex> lock(mutex_);
    TakeSnapshot();
  }

  std::shared_ptr<Database> database() const {
    std::lock_guard<std::mutex> lock(mutex_);
    return database_;
  }

  // Under resize_mutex_.
  void ApplyCacheSizes() {
    const std::shared_ptr<Database> database = this->database();
    database->records().Resize(sizes_.record_bytes);
    database->records().Limit(limits_.record_bytes);
    database->pages().cache().Resize(std::min(sizes_.page_bytes, limits_.page_bytes));
    database_options_.block_cache->SetCapacity(std::min(sizes_.block_bytes, limits_.block_bytes));
  }

  LogTime TxnTime() const { return {txn_.now_ms(), txn_.expiry_offset_ms()}; }

  // Under mutex_: unless there is one of the last commit already.
  void TakeSnapshot() const {
    if (snapshot_) return;
    // The number before the snapshot: what is in the cache from a later commit is left alone.
    snapshot_ =
        std::make_shared<const SharedSnapshot>(database_, commit_.load(), committed_databases_);
  }

  const EngineOptions options_;
  const DatabaseOptions database_options_;
  uint64_t generation_;
  const std::shared_ptr<Reaper> reaper_ = std::make_shared<Reaper>();
  std::mutex resize_mutex_;
  CacheSizes sizes_{options_.block_cache_bytes, options_.record_cache_bytes,
                    options_.page_cache_bytes};
  CacheSizes limits_{SIZE_MAX, SIZE_MAX, SIZE_MAX};  // of the last FitCaches
  CacheShares shares_{kLeastCacheBytes};
  Earnings earnings_;
  std::atomic<uint64_t> lookup_bytes_ = 0;  // of all filters and indexes
  mutable std::mutex mutex_;
  // Guarded by mutex_; the apply role, which alone changes it, reads it without.
  std::shared_ptr<Database> database_;
  mutable std::shared_ptr<const SharedSnapshot> snapshot_;  // of the last commit, or null
  DatabaseMap committed_databases_;
  // A snapshot taken during a commit may or may not contain it, and needs the time that matches: a
  // later one would expire a key whose TTL that commit extends.
  LogTime committed_time_;
  LogTime next_time_;
  rocksdb::SequenceNumber sequence_before_next_ = 0;
  std::atomic<uint64_t> commit_ = 0;  // of this run; the number of the last one that is visible
  uint64_t sealed_ = 0;               // the number of the last one that is in the caches
  size_t staged_bytes_ = 0;
  BatchWriter writer_;
  TxnImpl txn_;
  // Null until the first NewTxnView after a Seal.
  std::shared_ptr<TxnHistory> history_;
  std::shared_ptr<const SharedSnapshot> below_history_;
};

// RocksDB's own choice is up to 64 shards, which may be as small as 512 KB. A whole filter
// has 400 KB: a few of them in one shard drive each other out, and each look-up reads one whole.
int ShardBits(size_t cache_bytes) {
  constexpr size_t kLeastShardBytes = 16 << 20;
  constexpr int kMaxShardBits = 6;
  const auto most = std::max<size_t>(1, cache_bytes / kLeastShardBytes);
  return std::min(kMaxShardBits, static_cast<int>(std::bit_width(most)) - 1);
}

// A new directory holds at most an empty database, from a start that a crash cut short.
Status CheckNew(const std::string& db, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    Result<std::vector<std::string>> files = ListDirectory(db + "/" + name);
    if (!files.ok()) continue;
    for (const std::string& file : *files) {
      if (file.ends_with(".sst")) {
        return Status::Corruption(db + "/CURRENT is missing, but " + db + "/" + name +
                                  " holds data");
      }
    }
  }
  return Status::Ok();
}

}  // namespace

Result<std::unique_ptr<Engine>> Engine::Open(const EngineOptions& options) {
  std::string db = PathOf(options.directory, Part::kState);
  RETURN_IF_ERROR(CreateDirectories(db));
  Result<uint64_t> current = ReadCurrentGeneration(db);
  if (!current.ok()) return current.status();
  Result<std::vector<std::string>> names = ListDirectory(db);
  if (!names.ok()) return names.status();
  if (*current == 0) {
    RETURN_IF_ERROR(CheckNew(db, *names));
  } else if (!std::binary_search(names->begin(), names->end(), GenerationName(*current))) {
    // A damaged digit. What lies beside it may be the state: nothing is removed.
    return Status::Corruption(db + "/CURRENT names the generation " + GenerationName(*current) +
                              ", which does not exist");
  }
  for (const std::string& name : *names) {
    bool live = name == "CURRENT" || (*current != 0 && name == GenerationName(*current));
    if (!live) RETURN_IF_ERROR(RemoveOwnEntry(db, Shape::kGenerations, name));
  }

  DatabaseOptions database_options;
  database_options.write_buffer_bytes = options.write_buffer_bytes;
  database_options.background_threads = options.background_threads;
  database_options.max_open_files = options.max_open_files;
  database_options.disk_reserve_bytes = options.disk_reserve_bytes;
  database_options.log_floor_bytes = options.log_floor_bytes;
  database_options.record_cache_bytes = options.record_cache_bytes;
  database_options.page_cache_bytes = options.page_cache_bytes;
  database_options.statistics = rocksdb::CreateDBStatistics();
  database_options.statistics->set_stats_level(rocksdb::kExceptHistogramOrTimers);
  rocksdb::LRUCacheOptions cache;
  cache.capacity = options.block_cache_bytes;
  cache.num_shard_bits = ShardBits(options.block_cache_bytes);
  cache.high_pri_pool_ratio = 0.5;
  database_options.block_cache = rocksdb::NewLRUCache(cache);

  database_options.create = *current == 0;
  uint64_t generation = std::max<uint64_t>(1, *current);
  std::string path = db + "/" + GenerationName(generation);
  RETURN_IF_ERROR(CheckManifests(path));
  Result<std::unique_ptr<Database>> database = Database::Open(path, database_options);
  if (!database.ok()) return database.status();
  if (*current == 0) {
    RETURN_IF_ERROR(SyncDirectory(db));
    RETURN_IF_ERROR(SyncDirectory(options.directory));
    RETURN_IF_ERROR(WriteFileAtomically(db + "/CURRENT", GenerationName(generation) + "\n"));
  }
  database_options.create = false;
  return std::unique_ptr<Engine>(std::make_unique<EngineImpl>(options, std::move(database_options),
                                                              generation, std::move(*database)));
}

}  // namespace metastore::engine
