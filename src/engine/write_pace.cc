#include "engine/write_pace.h"

#include <rocksdb/experimental.h>
#include <rocksdb/statistics.h>

#include <algorithm>
#include <cmath>
#include <string>
#include <thread>

#include "engine/flush/stamps.h"

namespace metastore::engine {
namespace {

using Properties = rocksdb::DB::Properties;

constexpr size_t kBytesPerMeasurement = 256 << 10;
constexpr int kStopFiles = 64;
constexpr std::chrono::milliseconds kShortestDelay(1);
constexpr std::chrono::milliseconds kLongestDelay(200);  // however large a write is
constexpr std::chrono::milliseconds kStopPoll(5);

// A kind of backlog has the pressure 0 up to `usual`, and 1 at `most`.
struct Range {
  double usual;
  double most;
  double Pressure(double backlog) const { return (backlog - usual) / (most - usual); }
};
constexpr Range kMemtables = {1, 4};
constexpr Range kFiles = {20, 52};
constexpr Range kDebt = {1, 5};

}  // namespace

void WritePace::Configure(rocksdb::ColumnFamilyOptions* options) {
  options->max_write_buffer_number = 3;  // With more, RocksDB would throttle before it stops.
  options->level0_slowdown_writes_trigger = options->level0_stop_writes_trigger = kStopFiles;
  // With 0, RocksDB would use all its threads even for a small backlog, at the expense of clients.
  options->soft_pending_compaction_bytes_limit = uint64_t{1} << 60;
  options->hard_pending_compaction_bytes_limit = 0;
}

// The pressure is 0 for the backlog of a busy node that keeps up. A quarter allows 84 MB/s, a half
// 17 MB/s, and 1 allows 1 MB/s.
double WritePace::NsPerByte(const Backlog& backlog) {
  const double pressure = std::max(
      {kMemtables.Pressure(static_cast<double>(backlog.unflushed_memtables)),
       kFiles.Pressure(static_cast<double>(backlog.level0_files)), kDebt.Pressure(backlog.debt)});
  return 4 * (std::pow(250, std::clamp(pressure, 0.0, 1.0)) - 1);
}

void WritePace::Attach(rocksdb::DB* db, std::span<rocksdb::ColumnFamilyHandle* const> families) {
  db_ = db;
  families_ = families;
  const rocksdb::Options options = db->GetOptions();
  statistics_ = options.statistics.get();
  level_bytes_ = options.max_bytes_for_level_base;
}

bool WritePace::Await(bool may_wait) const {
  const Clock::duration left = ns_per_byte_ > 0 ? due_ - Clock::now() : Clock::duration();
  if (left >= kShortestDelay && may_wait) Sleep(left);
  return left < kShortestDelay || may_wait;
}

void WritePace::OnWritten(size_t bytes) {
  unmeasured_bytes_ += bytes;
  const bool is_outdated = ns_per_byte_ > 0 && Clock::now() > due_ + kLongestDelay;
  if (unmeasured_bytes_ >= kBytesPerMeasurement || is_outdated) {
    unmeasured_bytes_ = 0;
    ns_per_byte_ = 0;
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      const auto get = [&](const std::string& property) {
        uint64_t value = 0;
        return db_->GetIntProperty(family, property, &value) ? value : 0;
      };
      std::string files = "0";
      db_->GetProperty(family, Properties::kNumFilesAtLevelPrefix + "0", &files);
      const uint64_t usual_debt = 4 * level_bytes_ + get(Properties::kLiveSstFilesSize) / 2;
      const auto debt = static_cast<double>(get(Properties::kEstimatePendingCompactionBytes));
      ns_per_byte_ = std::max(ns_per_byte_,
                              NsPerByte({get(Properties::kNumImmutableMemTable), std::stoull(files),
                                         debt / static_cast<double>(usual_debt)}));
    }
  }
  if (ns_per_byte_ == 0) return;
  const std::chrono::nanoseconds cost(std::llround(ns_per_byte_ * static_cast<double>(bytes)));
  due_ = std::max(due_, Clock::now()) + std::min<Clock::duration>(cost, kLongestDelay);
}

// Before 8.7, RocksDB can stop writes and then schedule no compaction, so that the stop never ends.
// A suggestion that covers no file makes it look for work again.
void WritePace::AwaitRocks() const {
  const std::string beyond_all = std::string(kStampKey) + '\xff';
  const rocksdb::Slice nowhere(beyond_all);
  for (rocksdb::ColumnFamilyHandle* family : families_) {
    rocksdb::experimental::SuggestCompactRange(db_, family, &nowhere, &nowhere)
        .PermitUncheckedError();
  }
  Sleep(kStopPoll);
}

void WritePace::Sleep(Clock::duration time) const {
  std::this_thread::sleep_for(time);
  if (statistics_ == nullptr) return;
  statistics_->recordTick(rocksdb::STALL_MICROS, time / std::chrono::microseconds(1));
}

}  // namespace metastore::engine
