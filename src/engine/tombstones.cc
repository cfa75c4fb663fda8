#include "engine/tombstones.h"

#include <rocksdb/metadata.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <string>

#include "engine/database.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// A pass may rewrite a whole family, so it starts only when one row or byte in so many is dead.
constexpr uint64_t kDeadShare = 8;
constexpr uint64_t kManyDeletions = 10'000;
// What a deletion is assumed to free in a family that has blob files.
constexpr uint64_t kBlobBytesPerDeletion = 64 << 10;

struct Survey {
  uint64_t rows = 0;
  uint64_t bytes = 0;
  uint64_t blob_bytes = 0;
  // Only those in the levels above the last.
  uint64_t deletions = 0;
  std::string file;  // the topmost with a tombstone
  int output_level = 0;
};

Result<Survey> SurveyFamily(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family) {
  rocksdb::TablePropertiesCollection tables;
  RETURN_IF_ERROR(FromRocks(db->GetPropertiesOfAllTables(family, &tables), "cannot read a table"));
  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  Survey survey;
  survey.bytes = meta.size;
  survey.blob_bytes = meta.blob_file_size;
  int next_level = meta.levels.back().level;  // the nearest below that has files
  for (auto level = meta.levels.rbegin(); level != meta.levels.rend(); ++level) {
    // Level 0 lists its newest file first, and compacting that takes the older ones along.
    for (auto file = level->files.rbegin(); file != level->files.rend(); ++file) {
      const auto table = tables.find(file->db_path + file->name);
      if (table == tables.end()) continue;
      survey.rows += table->second->num_entries;
      if (level->level == next_level || table->second->num_deletions == 0) continue;
      survey.deletions += table->second->num_deletions;
      survey.file = file->name;
      survey.output_level = next_level;
    }
    if (!level->files.empty()) next_level = level->level;
  }
  return survey;
}

}  // namespace

bool Tombstones::HasManyUnflushed(const Database& database) {
  using Properties = rocksdb::DB::Properties;
  uint64_t deletions = 0;
  uint64_t rows = 0;
  database.db()->GetAggregatedIntProperty(Properties::kNumDeletesActiveMemTable, &deletions);
  database.db()->GetAggregatedIntProperty(Properties::kEstimateNumKeys, &rows);
  const bool many = deletions >= kManyDeletions || deletions * kDeadShare > rows ||
                    new_dead_bytes_ >= DeadSpace::kLeastBytes;
  if (many) new_dead_bytes_ = 0;
  return many;
}

Result<bool> Tombstones::CompactOne(const Database& database, bool urgent) {
  bool found = false;
  for (int i = 0; i < kFamilyCount; ++i) {
    Result<bool> compacted = CompactOne(database, static_cast<Family>(i), urgent);
    if (!compacted.ok()) return compacted;
    found = found || *compacted;
  }
  return found;
}

Result<bool> Tombstones::CompactOne(const Database& database, Family family, bool urgent) {
  State& state = families_[static_cast<size_t>(family)];
  rocksdb::ColumnFamilyHandle* handle = database.family(family);
  const Result<Survey> survey = SurveyFamily(database.db(), handle);
  if (!survey.ok()) return survey.status();
  if (survey->file.empty()) {
    if (state.compacting) state = {};
    return false;
  }
  state.compacting =
      state.compacting || survey->deletions * kDeadShare >= survey->rows ||
      state.dead_bytes * kDeadShare >= survey->bytes ||
      std::min(survey->blob_bytes, survey->deletions * kBlobBytesPerDeletion) * kDeadShare >=
          survey->bytes ||
      urgent;
  if (!state.compacting) return false;
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // the family's own
  options.output_file_size_limit = database.db()->GetOptions(handle).target_file_size_base;
  const rocksdb::Status status =
      database.db()->CompactFiles(options, handle, {survey->file}, survey->output_level);
  // Any other refusal means that a background compaction has the files.
  if (status.IsIOError() || status.IsCorruption()) return FromRocks(status, "cannot compact");
  return true;
}

}  // namespace metastore::engine
