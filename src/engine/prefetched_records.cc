#include "engine/prefetched_records.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <utility>

#include "engine/multi_get.h"
#include "engine/read_watch.h"
#include "engine/reads/disk_wait.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr size_t kMinKeysForGap = 64;
constexpr uint64_t kMaxTombstonesInGap = 64;
constinit const std::optional<std::string> kAbsentRecord;

}  // namespace

bool PrefetchedRecords::FindGap(const Database& database, rocksdb::ReadOptions options,
                                std::string_view first, std::string_view last) {
  const std::string end = std::string(last) + '\0';
  const rocksdb::Slice bound(end);
  options.iterate_upper_bound = &bound;
  options.max_skippable_internal_keys = kMaxTombstonesInGap;
  rocksdb::Status read_error;
  const ReadWatch watch(&read_error);
  std::optional<ReadAttempt> attempt;
  if (DiskWait::current() != nullptr) attempt.emplace();
  const std::unique_ptr<rocksdb::Iterator> it(
      database.db()->NewIterator(options, database.family(Family::kMeta)));
  it->Seek(ToSlice(first));
  if (it->Valid() || !it->status().ok() || !read_error.ok()) return false;
  if (attempt && attempt->refused()) return false;
  gap_begin_ = first;
  gap_end_ = end;
  return true;
}

void PrefetchedRecords::Read(const Database& database, const rocksdb::ReadOptions& options,
                             std::vector<std::string_view> keys) {
  rows_.clear();
  rows_.swap(next_);
  if (rows_.empty() && keys.empty()) return;
  std::vector<std::string_view> announced;
  announced.reserve(rows_.size());
  for (const Row& row : rows_) announced.push_back(row.key);
  MultiGet(database, options, Family::kMeta, announced,
           [this](size_t i, std::optional<std::string> value) {
             rows_[i].value = std::move(value);
             rows_[i].known = true;
           });
  if (keys.empty()) return;
  // An import sends new keys in ascending order. One seek then shows that all of them are absent.
  if (keys.size() >= kMinKeysForGap &&
      std::ranges::adjacent_find(keys, std::greater_equal<>()) == keys.end() &&
      FindGap(database, options, keys.front(), keys.back())) {
    return;
  }
  // One is found as fast without this.
  if (keys.size() < 2) return;
  // Neighbours share blocks.
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  next_.reserve(keys.size());
  for (const std::string_view key : keys) next_.push_back({std::string(key), std::nullopt});
}

void PrefetchedRecords::Clear() {
  rows_.clear();
  next_.clear();
  gap_end_.clear();
}

const std::optional<std::string>* PrefetchedRecords::Find(std::string_view key) const {
  if (!gap_end_.empty() && key >= gap_begin_ && key < gap_end_) return &kAbsentRecord;
  if (rows_.empty()) return nullptr;
  const auto row =
      std::lower_bound(rows_.begin(), rows_.end(), key,
                       [](const Row& row, std::string_view sought) { return row.key < sought; });
  return row != rows_.end() && row->key == key && row->known ? &row->value : nullptr;
}

}  // namespace metastore::engine
