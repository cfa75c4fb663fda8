#include "engine/tombstones.h"

#include <rocksdb/listener.h>
#include <rocksdb/metadata.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <string>
#include <utility>

#include "engine/database.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// A pass may rewrite a whole family, so it starts only when one row or byte in so many is dead.
constexpr uint64_t kDeadShare = 8;
constexpr uint64_t kManyDeletions = 10'000;
// What a deletion is assumed to free in a family that has blob files.
constexpr uint64_t kBlobBytesPerDeletion = 64 << 10;
// A merged read takes twice as long, and a client waits for it. A pass runs in the background.
constexpr uint64_t kBytesPerMergedRead = 32 << 10;
constexpr uint64_t kUsualLookupBytes = 8 << 10;
constexpr uint64_t kLargeLookupBytes = 32 << 10;  // of a table's filter and index
constexpr uint64_t kMaxWastedBytes = 1 << 30;

bool HasLiveSnapshotBelow(rocksdb::DB* db, rocksdb::SequenceNumber sequence) {
  uint64_t oldest = 0;
  db->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest);
  return oldest != 0 && oldest < sequence;
}

// RocksDB pins the filter and index of a file in level 0 if a flush could have written it.
bool IsPinned(const Database& database, Family family, uint64_t file_bytes) {
  return file_bytes <= database.db()->GetOptions(database.family(family)).write_buffer_size / 2 * 3;
}

}  // namespace

struct Tombstones::Survey {
  bool IsWorthAPass(const State& state) const {
    return state.compacting || deletions * kDeadShare >= rows ||
           state.dead_bytes * kDeadShare >= bytes ||
           std::min(blob_bytes, deletions * kBlobBytesPerDeletion) * kDeadShare >= bytes;
  }

  uint64_t rows = 0;
  uint64_t bytes = 0;
  uint64_t blob_bytes = 0;
  uint64_t lookup_bytes = 0;
  // Only those in the levels above the last.
  uint64_t deletions = 0;
  std::string file;  // the topmost with a tombstone
  int output_level = 0;
  std::string edited_file;  // the topmost with an edit of a page
  int edited_output_level = 0;
  std::string whole_file;  // the lowest whose rewrite the lookups have paid for
  int whole_output_level = 0;
  // Files of the last level that are worth rewriting by themselves, and their tombstones.
  std::string stranded_file;
  uint64_t stranded_deletions = 0;
  int last_level = 0;
};

Result<Tombstones::Survey> Tombstones::SurveyFamily(const Database& database, Family family) {
  rocksdb::DB* db = database.db();
  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(database.family(family), &meta);
  std::map<std::string, Table>& tables = families_[static_cast<size_t>(family)].tables;
  const auto has_new_file = [&](const rocksdb::LevelMetaData& level) {
    return std::ranges::any_of(level.files, [&](const rocksdb::SstFileMetaData& file) {
      return !tables.contains(file.db_path + file.name);
    });
  };
  if (std::ranges::any_of(meta.levels, has_new_file)) {
    rocksdb::TablePropertiesCollection all;
    RETURN_IF_ERROR(FromRocks(db->GetPropertiesOfAllTables(database.family(family), &all),
                              "cannot read a table"));
    tables.clear();
    for (const auto& [path, table] : all)
      tables[path] = {table->num_entries, table->num_deletions, table->num_merge_operands > 0,
                      table->filter_size + table->index_size, table->index_partitions > 0};
  }
  Survey survey;
  survey.bytes = meta.size;
  survey.blob_bytes = meta.blob_file_size;
  survey.last_level = meta.levels.back().level;
  int next_level = survey.last_level;  // the nearest below that has files
  for (auto level = meta.levels.rbegin(); level != meta.levels.rend(); ++level) {
    // Level 0 lists its newest file first, and compacting that takes the older ones along.
    for (auto file = level->files.rbegin(); file != level->files.rend(); ++file) {
      const auto found = tables.find(file->db_path + file->name);
      if (found == tables.end()) continue;
      const Table& table = found->second;
      survey.rows += table.rows;
      survey.lookup_bytes += table.lookup_bytes;
      if (table.has_edits && level->level != survey.last_level) {
        survey.edited_file = file->name;
        survey.edited_output_level = next_level;
      }
      if (!table.is_partitioned && table.lookup_bytes > kLargeLookupBytes &&
          wasted_bytes_ >= file->size && survey.whole_file.empty() && database.partitions() &&
          (level->level > 0 || !IsPinned(database, family, file->size))) {
        survey.whole_file = file->name;
        survey.whole_output_level = level->level > 0 ? level->level : next_level;
      }
      if (table.deletions == 0) continue;
      if (level->level != survey.last_level) {
        survey.deletions += table.deletions;
        survey.file = file->name;
        survey.output_level = next_level;
      } else if (table.deletions * kDeadShare >= table.rows &&
                 !HasLiveSnapshotBelow(db, file->largest_seqno)) {
        survey.stranded_deletions += table.deletions;
        survey.stranded_file = file->name;
      }
    }
    if (!level->files.empty()) next_level = level->level;
  }
  return survey;
}

// 0 unless they are worth a flush.
uint64_t Tombstones::CountUnflushed(const Database& database) const {
  using Properties = rocksdb::DB::Properties;
  uint64_t deletions = 0;
  uint64_t rows = 0;
  database.db()->GetAggregatedIntProperty(Properties::kNumDeletesActiveMemTable, &deletions);
  database.db()->GetAggregatedIntProperty(Properties::kEstimateNumKeys, &rows);
  const bool many = deletions >= kManyDeletions || deletions * kDeadShare > rows ||
                    new_dead_bytes_ >= DeadSpace::kLeastBytes;
  return many ? std::max<uint64_t>(deletions, 1) : 0;
}

bool Tombstones::HasManyUnflushed(const Database& database) {
  const bool many = CountUnflushed(database) > 0;
  if (many) new_dead_bytes_ = 0;
  return many;
}

Result<uint64_t> Tombstones::Count(const Database& database) {
  const LookupCost before = std::exchange(counted_cost_, TotalLookupCost());
  const uint64_t read = counted_cost_.excess_bytes - before.excess_bytes;
  const uint64_t usual = (counted_cost_.lookups - before.lookups) * kUsualLookupBytes;
  wasted_bytes_ = std::min(wasted_bytes_ + read - std::min(read, usual), kMaxWastedBytes);
  uint64_t count = CountUnflushed(database);
  for (size_t i = 0; i < families_.size(); ++i) {
    const Result<Survey> survey = SurveyFamily(database, static_cast<Family>(i));
    if (!survey.ok()) return survey.status();
    if (survey->IsWorthAPass(families_[i])) count += survey->deletions;
    count += survey->stranded_deletions + (survey->whole_file.empty() ? 0 : 1);
    families_[i].lookup_bytes = survey->lookup_bytes;
  }
  return count;
}

uint64_t Tombstones::LookupBytes() const {
  uint64_t bytes = 0;
  for (const State& state : families_) bytes += state.lookup_bytes;
  return bytes;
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
  const Result<Survey> survey = SurveyFamily(database, family);
  if (!survey.ok()) return survey.status();
  if (survey->file.empty() && state.compacting) state.dead_bytes = 0;
  state.compacting = !survey->file.empty() && (urgent || survey->IsWorthAPass(state));
  std::string file = state.compacting ? survey->file : survey->stranded_file;
  int level = state.compacting ? survey->output_level : survey->last_level;
  if (family == Family::kData) {
    state.reread_bytes += kBytesPerMergedRead * database.pages().TakeMergedReads();
    state.reread_bytes = std::min(state.reread_bytes, 2 * survey->bytes);
  }
  // These free little space, so they must not use the last of it.
  if (file.empty() && !urgent) {
    file = survey->whole_file;
    level = survey->whole_output_level;
  }
  if (file.empty() && !urgent && state.reread_bytes >= survey->bytes) {
    file = survey->edited_file;
    level = survey->edited_output_level;
  }
  if (file.empty()) return false;
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // the family's own
  options.output_file_size_limit = database.db()->GetOptions(handle).target_file_size_base;
  rocksdb::CompactionJobInfo job;
  const rocksdb::Status status = database.db()->CompactFiles(
      options, handle, {file}, level, /*output_path_id=*/-1, /*output_file_names=*/nullptr, &job);
  state.reread_bytes -= std::min(state.reread_bytes, job.stats.total_input_bytes);
  wasted_bytes_ -= std::min(wasted_bytes_, job.stats.total_input_bytes);
  // Any other refusal means that a background compaction has the files.
  if (status.IsIOError() || status.IsCorruption()) return FromRocks(status, "cannot compact");
  return true;
}

}  // namespace metastore::engine
