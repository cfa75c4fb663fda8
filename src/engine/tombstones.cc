#include "engine/tombstones.h"

#include <rocksdb/metadata.h>
#include <rocksdb/table_properties.h>

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "engine/database.h"
#include "engine/engine.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// A pass may rewrite a whole family, so it starts only when one row or byte in so many is dead.
constexpr uint64_t kDeadShare = 8;
constexpr uint64_t kManyDeletions = 10'000;
// A deletion surely frees a row, whereas another row only may have replaced one.
constexpr uint64_t kRowsPerDeletion = 16;
// What a deletion is assumed to free in a family that has blob files.
constexpr uint64_t kBlobBytesPerDeletion = 64 << 10;
// A merged read takes twice as long, and a client waits for it. A pass runs in the background.
constexpr uint64_t kBytesPerMergedRead = 32 << 10;
constexpr uint64_t kUsualLookupBytes = 8 << 10;
constexpr uint64_t kLargeLookupBytes = 32 << 10;  // of a table's filter and index
constexpr uint64_t kMaxWastedBytes = 1 << 30;

// RocksDB pins the filter and index of a file in level 0 if a flush could have written it.
bool IsPinned(const Database& database, Family family, uint64_t file_bytes) {
  return file_bytes <= database.db()->GetOptions(database.family(family)).write_buffer_size / 2 * 3;
}

}  // namespace

struct Tombstones::Survey {
  bool IsWorthAPass(const State& state) const {
    return state.compacting || deletions * kDeadShare >= rows ||
           state.dead_bytes * kDeadShare >= meta.size ||
           std::min<uint64_t>(meta.blob_file_size, deletions * kBlobBytesPerDeletion) *
                   kDeadShare >=
               meta.size;
  }

  rocksdb::ColumnFamilyMetaData meta;
  uint64_t rows = 0;
  uint64_t lookup_bytes = 0;
  // Only those in the levels above the last.
  uint64_t deletions = 0;
  std::string whole_file;  // the lowest whose rewrite the lookups have paid for
  int whole_output_level = 0;
  // Files of the last level that are worth rewriting by themselves, and their tombstones.
  std::string stranded_file;
  uint64_t stranded_deletions = 0;
};

Result<Tombstones::Survey> Tombstones::SurveyFamily(const Database& database, Family family) {
  rocksdb::DB* db = database.db();
  Survey survey;
  rocksdb::ColumnFamilyMetaData& meta = survey.meta;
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
  for (auto level = meta.levels.rbegin(); level != meta.levels.rend(); ++level) {
    for (auto file = level->files.rbegin(); file != level->files.rend(); ++file) {
      const auto found = tables.find(file->db_path + file->name);
      if (found == tables.end()) continue;
      const Table& table = found->second;
      survey.rows += table.rows;
      survey.lookup_bytes += table.lookup_bytes;
      if (!table.is_partitioned && table.lookup_bytes > kLargeLookupBytes &&
          wasted_bytes_ >= file->size && survey.whole_file.empty() &&
          (level->level > 0 || !IsPinned(database, family, file->size))) {
        survey.whole_file = file->name;
        survey.whole_output_level = level->level > 0 ? level->level : LevelBelow(meta, 0);
      }
      if (table.deletions == 0) continue;
      if (level->level != meta.levels.back().level) {
        survey.deletions += table.deletions;
      } else if (table.deletions * kDeadShare >= table.rows &&
                 !HasLiveSnapshotBelow(db, file->largest_seqno)) {
        survey.stranded_deletions += table.deletions;
        survey.stranded_file = file->name;
      }
    }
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

Result<bool> Tombstones::CompactOne(const Database& database, const CompactionGoal& goal) {
  bool found = false;
  for (int i = 0; i < kFamilyCount; ++i) {
    if (i == 0 || found) RETURN_IF_ERROR(database.compactor().Adapt());
    Result<bool> compacted = CompactOne(database, static_cast<Family>(i), goal);
    if (!compacted.ok()) return compacted;
    found = found || *compacted;
  }
  return found;
}

// Moving the topmost table first rewrites each level only once. If space is short, the table that
// may remove the most rows for each byte read goes first instead.
Result<bool> Tombstones::CompactOne(const Database& database, Family family,
                                    const CompactionGoal& goal) {
  State& state = families_[static_cast<size_t>(family)];
  Compactor& compactor = database.compactor();
  const Result<Survey> survey = SurveyFamily(database, family);
  if (!survey.ok()) return survey.status();
  const rocksdb::ColumnFamilyMetaData& meta = survey->meta;
  const int last_level = meta.levels.back().level;
  if (survey->deletions == 0 && state.compacting) state.dead_bytes = 0;
  const bool frees_needed_space =
      compactor.is_short() && state.dead_bytes >= DeadSpace::kLeastBytes;
  state.compacting = survey->deletions > 0 && (goal.everything || frees_needed_space ||
                                               (goal.worthwhile && survey->IsWorthAPass(state)));
  if (family == Family::kData) {
    state.reread_bytes += kBytesPerMergedRead * database.pages().TakeMergedReads();
    state.reread_bytes = std::min(state.reread_bytes, 2 * meta.size);
  }
  const bool merges_edits = goal.worthwhile && state.reread_bytes >= meta.size;
  const Compactor::Table* best = nullptr;
  int best_level = 0;
  double best_yield = -1;
  for (int level = 0; level < last_level && (best == nullptr || compactor.is_short()); ++level) {
    const bool moves_all = goal.everything || ((goal.is_quiet || compactor.is_short()) &&
                                               compactor.IsOverfull(meta, level));
    uint64_t rows = 0;
    // Level 0 lists its newest file first, and compacting that takes the older ones along.
    for (auto file = meta.levels[level].files.rbegin(); file != meta.levels[level].files.rend();
         ++file) {
      const Table& table = state.tables[file->db_path + file->name];
      rows = (level == 0 ? rows : 0) + table.rows + kRowsPerDeletion * table.deletions;
      const bool is_due = moves_all || (state.compacting && table.deletions > 0) ||
                          (merges_edits && table.has_edits);
      if (!is_due || !compactor.CanMoveDown(meta, level, *file)) continue;
      const double yield = static_cast<double>(rows) /
                           static_cast<double>(Compactor::InputBytes(meta, level, *file));
      if (yield >= best_yield)
        std::tie(best, best_level, best_yield) = std::tuple(&*file, level, yield);
    }
  }
  Result<uint64_t> read = uint64_t{0};
  if (best != nullptr) {
    read = compactor.MoveDown(family, meta, best_level, *best);
  } else if ((goal.worthwhile || goal.everything) && !survey->stranded_file.empty()) {
    read = compactor.Run(family, {survey->stranded_file}, last_level);
  } else if (goal.worthwhile && !compactor.is_short() && !survey->whole_file.empty()) {
    read = compactor.Run(family, {survey->whole_file}, survey->whole_output_level);
  } else {
    return false;
  }
  if (!read.ok()) return read.status();
  state.reread_bytes -= std::min(state.reread_bytes, *read);
  wasted_bytes_ -= std::min(wasted_bytes_, *read);
  return true;
}

}  // namespace metastore::engine
