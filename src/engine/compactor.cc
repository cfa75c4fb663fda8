#include "engine/compactor.h"

#include <rocksdb/listener.h>
#include <rocksdb/sst_partitioner.h>

#include <algorithm>
#include <memory>

#include "engine/database.h"
#include "engine/flush/full_disk_files.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kMinTableBytes = 4 << 20;
constexpr uint64_t kMaxTableBytes = 32 << 20;
constexpr uint64_t kTablesPerReserve = 8;
constexpr uint64_t kMinPieceTables = 2;
constexpr uint64_t kMaxPieceTables = 8;
// A table exceeds its size limit by its filter and index.
constexpr uint64_t kSlackShare = 8;
constexpr uint64_t kLevelRatio = 10;
constexpr size_t kMaxLevel0Tables = 8;
constexpr uint64_t kStepsPerRetry = 128;

// The keys at which the compaction of this thread starts a new table.
thread_local std::vector<std::string> cuts;

class Cutter final : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "metaStore.Cutter"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& keys) override {
    while (next_ < cuts.size() && keys.prev_user_key->compare(cuts[next_]) >= 0) ++next_;
    const bool crosses = next_ < cuts.size() && keys.current_user_key->compare(cuts[next_]) >= 0;
    return crosses ? rocksdb::kRequired : rocksdb::kNotRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return true; }

 private:
  size_t next_ = 0;
};

class CutterFactory final : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "metaStore.CutterFactory"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context&) const override {
    return cuts.empty() ? nullptr : std::make_unique<Cutter>();
  }
};

// RocksDB's target size for a level between the first and the last. 0: it should be empty.
uint64_t TargetBytes(const Compactor::Levels& levels, int level, uint64_t least_bytes) {
  uint64_t below = levels.size;
  for (int i = levels.levels.back().level - 1; i > level; --i) below /= kLevelRatio;
  return below <= least_bytes ? 0 : std::max(below / kLevelRatio, least_bytes);
}

}  // namespace

int LevelBelow(const Compactor::Levels& levels, int level) {
  const int last = levels.levels.back().level;
  while (++level < last && levels.levels[level].files.empty()) continue;
  return std::min(level, last);
}

Compactor::Compactor(const Database* database, const DatabaseOptions& options)
    : database_(database),
      reserve_bytes_(options.disk_reserve_bytes),
      log_floor_bytes_(options.log_floor_bytes),
      write_buffer_bytes_(options.write_buffer_bytes),
      table_bytes_(reserve_bytes_ == 0 ? kMaxTableBytes
                                       : std::clamp(reserve_bytes_ / kTablesPerReserve,
                                                    kMinTableBytes, kMaxTableBytes)),
      flush_bytes_(write_buffer_bytes_) {}

void Compactor::Configure(rocksdb::ColumnFamilyOptions* options) const {
  options->target_file_size_base = options->blob_file_size = table_bytes_;
  options->sst_partitioner_factory = std::make_shared<CutterFactory>();
}

Status Compactor::Adapt() {
  rocksdb::DB* db = database_->db();
  level_bytes_ = db->GetOptions().max_bytes_for_level_base;
  // RocksDB may rewrite all of a family's topmost level at once, and a few tables further down.
  uint64_t needed = write_buffer_bytes_;
  for (int i = 0; i < kFamilyCount; ++i) {
    uint64_t bytes = 0;
    db->GetIntProperty(database_->family(static_cast<Family>(i)),
                       rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
    needed += std::min(bytes, 2 * level_bytes_ + kLevelRatio * table_bytes_);
  }
  const uint64_t free = database_->files().FreeBytes();
  const bool is_short = free < reserve_bytes_ + needed;
  // The log and flushes go on meanwhile, so a piece plans for only a part of what is free above the
  // log's floor. If not even the smallest piece fits there, the log must wait for it.
  const uint64_t spare = free - std::min(free, log_floor_bytes_);
  const uint64_t least = std::min(free, kMinPieceTables * table_bytes_);
  const uint64_t margin = std::min(spare / 8, least);
  database_->files().set_kept_bytes(
      free - std::min(free, std::max(spare - margin, least + least / kSlackShare)));
  piece_bytes_ =
      is_short ? std::clamp(spare / 3, least, kMaxPieceTables * table_bytes_) : spare - margin;
  if (++steps_ % kStepsPerRetry == 0 ||
      std::max(free, tried_free_bytes_) - std::min(free, tried_free_bytes_) > table_bytes_) {
    tried_free_bytes_ = free;
    parts_.clear();
    failed_.clear();
  }
  // An empty memtable of records takes up to 1/32 of the write buffer, and must not be full
  // already.
  const uint64_t flush_bytes =
      free < reserve_bytes_ + 4 * write_buffer_bytes_
          ? std::clamp(table_bytes_, write_buffer_bytes_ / 16, write_buffer_bytes_)
          : write_buffer_bytes_;
  if (is_short == is_short_ && flush_bytes == flush_bytes_) return Status::Ok();
  for (int i = 0; i < kFamilyCount; ++i) {
    RETURN_IF_ERROR(ChangeOptions(db, database_->family(static_cast<Family>(i)),
                                  {{"disable_auto_compactions", is_short ? "true" : "false"},
                                   {"write_buffer_size", std::to_string(flush_bytes)}}));
  }
  is_short_ = is_short;
  flush_bytes_ = flush_bytes;
  return Status::Ok();
}

bool Compactor::IsOverfull(const Levels& levels, int level) const {
  if (level > 0) return levels.levels[level].size > TargetBytes(levels, level, level_bytes_);
  const std::vector<Table>& tables = levels.levels[0].files;
  return tables.size() >= kMaxLevel0Tables || std::ranges::any_of(tables, [&](const Table& table) {
           return table.size > kMinPieceTables * table_bytes_;
         });
}

uint64_t Compactor::InputBytes(const Levels& levels, int level, const Table& table) {
  const rocksdb::LevelMetaData& below = levels.levels[LevelBelow(levels, level)];
  if (level == 0) return levels.levels[0].size + below.size;
  uint64_t bytes = table.size;
  for (auto it = std::ranges::lower_bound(below.files, table.smallestkey, {}, &Table::largestkey);
       it != below.files.end() && it->smallestkey <= table.largestkey; ++it) {
    bytes += it->size;
  }
  return bytes;
}

bool Compactor::CanMoveDown(const Levels& levels, int level, const Table& table) const {
  return !failed_.contains((level == 0 ? levels.levels[0].files[0] : table).name) &&
         (LevelBelow(levels, level) > 1 || InputBytes(levels, level, table) <= piece_bytes_);
}

Result<uint64_t> Compactor::MoveDown(Family family, const Levels& levels, int level,
                                     const Table& table) {
  const int below = LevelBelow(levels, level);
  // What cannot be split is tried whole, because its output may be much smaller than its input.
  const bool splits = InputBytes(levels, level, table) > piece_bytes_ &&
                      !parts_.contains(table.db_path + table.name);
  const int output = !splits ? below : level > 0 ? level : below - 1;
  const Table* input = &table;
  if (splits && level == 0) {
    // The oldest table must go first, even if the log has to wait for it.
    const Table& oldest = levels.levels[0].files.back();
    const uint64_t free = database_->files().FreeBytes();
    if (const uint64_t needed = oldest.size + table_bytes_ / kSlackShare;
        needed > piece_bytes_ && needed < free) {
      input = &oldest;
      database_->files().set_kept_bytes(std::min(free - needed, log_floor_bytes_));
    }
    uint64_t bytes = 0;
    for (auto it = levels.levels[0].files.rbegin(); it != levels.levels[0].files.rend(); ++it) {
      bytes += it->size;
      if (bytes <= piece_bytes_) input = &*it;
    }
  }
  if ((splits || is_short_) && output != levels.levels.back().level) {
    uint64_t bytes = 0;
    for (const Table& next : levels.levels[LevelBelow(levels, output)].files) {
      bytes += next.size;
      if (bytes <= piece_bytes_ / 2) continue;
      cuts.push_back(next.smallestkey);
      bytes = next.size;
    }
  }
  std::vector<std::string> outputs;
  Result<uint64_t> read = Run(family, {input->name}, output, &outputs);
  cuts.clear();
  if (splits) parts_.insert(outputs.begin(), outputs.end());
  if (!read.ok()) failed_.insert((level == 0 ? levels.levels[0].files[0] : table).name);
  return read;
}

Result<uint64_t> Compactor::Run(Family family, const std::vector<std::string>& tables,
                                int output_level, std::vector<std::string>* outputs) {
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // the family's own
  options.output_file_size_limit = table_bytes_;
  rocksdb::CompactionJobInfo job;
  const rocksdb::Status status =
      database_->db()->CompactFiles(options, database_->family(family), tables, output_level,
                                    /*output_path_id=*/-1, outputs, &job);
  // Any other refusal means that a background compaction has the files.
  if (status.IsIOError() || status.IsCorruption()) return FromRocks(status, "cannot compact");
  return job.stats.total_input_bytes;
}

}  // namespace metastore::engine
