#include "engine/key_scan.h"

#include <rocksdb/db.h>

#include <memory>

#include "base/shortcuts.h"
#include "engine/database.h"
#include "engine/record_cache.h"

namespace metastore::engine {
namespace {

uint64_t PropertyOfRecords(const Database& database, const std::string& property) {
  uint64_t value = 0;
  database.db()->GetIntProperty(database.family(Family::kMeta), property, &value);
  return value;
}

uint64_t EstimateKeys(const Database& database) {
  return PropertyOfRecords(database, rocksdb::DB::Properties::kEstimateNumKeys);
}

}  // namespace

bool KeyScan::IsDue(const Database& database) {
  const RecordCache& cache = database.records();
  if (cache.knows_all_keys()) {
    earlier_misses_ = cache.misses();
    return false;
  }
  const uint64_t file_bytes =
      PropertyOfRecords(database, rocksdb::DB::Properties::kLiveSstFilesSize);
  // The keys of more data than that would fill the cache's filter.
  return shortcuts::kKeyFilter && file_bytes < cache.capacity_bytes() &&
         cache.misses() - earlier_misses_ >= kMinMisses + EstimateKeys(database) / kKeysPerMiss;
}

// Each step reads the latest state. The cache itself follows the keys that are written meanwhile.
void KeyScan::Step(const Database& database, uint64_t commit) {
  RecordCache& cache = database.records();
  if (!next_key_) {
    if (!IsDue(database)) return;
    cache.BeginScan(commit, EstimateKeys(database));
    next_key_.emplace();
  }
  // The block cache would otherwise get a copy of all records, which no client has asked for.
  const std::unique_ptr<Iterator> it =
      database.NewIterator(nullptr, Family::kMeta, "", "", /*fill_cache=*/false);
  it->Seek(*next_key_);
  for (size_t keys = 0; it->Valid() && keys < kKeysPerStep; it->Next(), ++keys) {
    cache.AddStoredKey(it->key());
  }
  if (it->Valid()) {
    next_key_ = it->key();
    return;
  }
  cache.EndScan();
  next_key_.reset();
  earlier_misses_ = cache.misses();
}

}  // namespace metastore::engine
