#include "engine/dead_space.h"

#include <rocksdb/experimental.h>
#include <rocksdb/listener.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "engine/database.h"
#include "engine/rocks.h"

// From RocksDB's private cache/cache_key.h. The cache keys of a file's blocks begin with `prefix`.
namespace ROCKSDB_NAMESPACE {
struct OffsetableCacheKey {
  OffsetableCacheKey(const std::string& db_id, const std::string& session_id, uint64_t file_number);
  uint64_t prefix, offset;
};
}  // namespace ROCKSDB_NAMESPACE

namespace metastore::engine {

void DeadSpace::Find(const Database& database) {
  std::vector<rocksdb::LiveFileMetaData> files;
  database.db()->GetLiveFilesMetaData(&files);
  for (int i = 0; i < kFamilyCount; ++i) {
    const Family family = static_cast<Family>(i);
    rocksdb::TablePropertiesCollection tables;
    // At worst the space comes back later.
    database.db()
        ->GetPropertiesOfAllTables(database.family(family), &tables)
        .PermitUncheckedError();
    for (const auto& [path, table] : tables) {
      old_tables_[path] =
          rocksdb::OffsetableCacheKey(table->db_id, table->db_session_id, table->orig_file_number)
              .prefix;
    }
    for (const rocksdb::LiveFileMetaData& file : files) {
      if (file.column_family_name != database.family(family)->GetName()) continue;
      const auto table = tables.find(file.db_path + file.name);
      if (table == tables.end() || table->second->num_range_deletions == 0) continue;
      if (ranges_.size() == kMaxRanges) break;
      ranges_.push_back({family, file.smallestkey, file.largestkey, true, kTriesOfFound});
    }
  }
}

void DeadSpace::Add(Family family, std::string_view from, std::string_view to) {
  std::lock_guard<std::mutex> lock(mutex_);
  if (ranges_.size() < kMaxRanges) ranges_.push_back({family, std::string(from), std::string(to)});
}

std::shared_ptr<rocksdb::EventListener> DeadSpace::NewListener() {
  struct Listener final : rocksdb::EventListener {
    explicit Listener(DeadSpace* owner) : owner(owner) {}
    void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& f) override { Add(f.file_path); }
    void OnBlobFileDeleted(const rocksdb::BlobFileDeletionInfo& f) override { Add(f.file_path); }
    void Add(const std::string& path) {
      const std::lock_guard lock(owner->mutex_);
      if (owner->deleted_files_.size() < kMaxDeletedFiles) owner->deleted_files_.push_back(path);
    }
    DeadSpace* const owner;
  };
  return std::make_shared<Listener>(this);
}

void DeadSpace::SweepBlocks(rocksdb::DB* db, rocksdb::Cache* cache) {
  std::string db_id, session_id;
  if (!db->GetDbIdentity(db_id).ok() || !db->GetDbSessionId(session_id).ok()) return;
  std::vector<uint64_t> dead;
  {
    const std::lock_guard lock(mutex_);
    if (deleted_files_.size() * kSweptBytesPerFile <= cache->GetUsage()) return;
    for (const std::string& path : std::exchange(deleted_files_, {})) {
      const uint64_t number = std::stoull(path.substr(path.rfind('/') + 1));
      const auto old = old_tables_.extract(path);
      dead.push_back(old ? old.mapped()
                         : rocksdb::OffsetableCacheKey(db_id, session_id, number).prefix);
    }
  }
  std::ranges::sort(dead);
  // The callback runs under a lock of the cache, so it cannot erase.
  std::vector<std::string> keys;
  const auto collect = [&](const rocksdb::Slice& key, auto&&...) {
    uint64_t prefix = 0;
    std::memcpy(&prefix, key.data(), std::min(key.size(), sizeof prefix));
    if (std::ranges::binary_search(dead, prefix)) keys.push_back(key.ToString());
  };
  cache->ApplyToAllEntries(collect, {});
  for (const std::string& key : keys) cache->Erase(key);
}

namespace {

// An upper estimate of the blob bytes that so many bytes of tables refer to.
uint64_t BlobBytes(Database* database, Family family, uint64_t table_bytes) {
  constexpr uint64_t kBlobBytesPerTableByte = 1024;
  uint64_t all = 0;
  database->db()->GetIntProperty(database->family(family),
                                 rocksdb::DB::Properties::kLiveBlobFileSize, &all);
  // With large values the family's average exceeds the constant.
  uint64_t tables = 0;
  database->db()->GetIntProperty(database->family(family),
                                 rocksdb::DB::Properties::kLiveSstFilesSize, &tables);
  const uint64_t average = all / std::max<uint64_t>(tables, 1);
  return std::min(all, table_bytes * std::max(kBlobBytesPerTableByte, average));
}

bool IsCompacting(Database* database) {
  for (int i = 0; i < kFamilyCount; ++i) {
    for (const std::string& property : {rocksdb::DB::Properties::kNumRunningCompactions,
                                        rocksdb::DB::Properties::kCompactionPending}) {
      uint64_t value = 0;
      if (database->db()->GetIntProperty(database->family(static_cast<Family>(i)), property,
                                         &value) &&
          value > 0) {
        return true;
      }
    }
  }
  return false;
}

}  // namespace

Status DeadSpace::Reclaim(Database* database) {
  // What was marked is compacted first: one level can take longer than the time between two calls.
  // A busy database, though, never rests.
  if (IsCompacting(database) && ++waits_ < kMaxWaits) return Status::Ok();
  waits_ = 0;
  rocksdb::SizeApproximationOptions files_only;
  files_only.files_size_error_margin = 0.1;
  std::vector<Range> ranges;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    ranges.swap(ranges_);
  }
  std::vector<uint64_t> collections;
  for (const Range& range : ranges) {
    if (range.family == Family::kData && !range.flushed && range.from.size() == sizeof(uint64_t))
      collections.push_back(ReadBig64(range.from.data()));
  }
  if (!collections.empty()) database->pages().cache().EraseCollections(std::move(collections));
  std::erase_if(ranges, [&](Range& range) {
    const rocksdb::Range bounds(range.from, range.to);
    uint64_t bytes = 0;
    rocksdb::Status status = database->db()->GetApproximateSizes(
        files_only, database->family(range.family), &bounds, 1, &bytes);
    bytes += BlobBytes(database, range.family, bytes);
    // While space is short, RocksDB starts no compaction, and ignores the suggestion below.
    if (bytes < kLeastBytes ? !range.flushed : database->compactor().is_short()) {
      tombstones_.AddDeadBytes(range.family, bytes);
    }
    return !status.ok() || bytes < kLeastBytes || range.tries_left-- == 0;
  });
  const bool flush =
      std::any_of(ranges.begin(), ranges.end(), [](const Range& range) { return !range.flushed; });
  const Status flushed = flush ? database->Flush() : Status::Ok();
  for (Range& range : ranges) {
    if (!flushed.ok()) break;
    range.flushed = true;
    const rocksdb::Slice from = range.from, to = range.to;
    // Refused only while the database closes.
    rocksdb::experimental::SuggestCompactRange(database->db(), database->family(range.family),
                                               &from, &to)
        .PermitUncheckedError();
  }
  std::lock_guard<std::mutex> lock(mutex_);
  std::move(ranges_.begin(), ranges_.end(), std::back_inserter(ranges));
  ranges_ = std::move(ranges);
  return flushed;
}

}  // namespace metastore::engine
