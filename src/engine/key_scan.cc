#include "engine/key_scan.h"

#include <rocksdb/db.h>

#include <memory>

#include "engine/database.h"
#include "engine/record_cache.h"

namespace metastore::engine {

bool KeyScan::IsDue(const Database& database) {
  const RecordCache& cache = database.records();
  if (cache.knows_all_keys()) {
    earlier_misses_ = cache.misses();
    return false;
  }
  uint64_t keys = 0;
  uint64_t file_bytes = 0;
  rocksdb::ColumnFamilyHandle* records = database.family(Family::kMeta);
  database.db()->GetIntProperty(records, rocksdb::DB::Properties::kEstimateNumKeys, &keys);
  database.db()->GetIntProperty(records, rocksdb::DB::Properties::kLiveSstFilesSize, &file_bytes);
  // The keys of more data than that would fill the cache's filter.
  return file_bytes < cache.capacity_bytes() &&
         cache.misses() - earlier_misses_ >= kMinMisses + keys / kKeysPerMiss;
}

// Each step reads the latest state. The cache itself follows the keys that are written meanwhile.
void KeyScan::Step(const Database& database, uint64_t commit) {
  RecordCache& cache = database.records();
  if (!next_key_) {
    if (!IsDue(database)) return;
    cache.BeginScan(commit);
    next_key_.emplace();
  }
  const std::unique_ptr<Iterator> it = database.NewIterator(nullptr, Family::kMeta, "", "");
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
