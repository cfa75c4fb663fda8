// The job that gives each node's disk space back and keeps its scans fast: it compacts tombstones,
// dead ranges and blob files. RocksDB would do so only when new data arrives. A step blocks, so it
// also takes the measurement that the next round reports.
//
// Overwritten values leave no tombstones. A quiet node finds them by comparing its files with the
// logical size of the data, and then sweeps: it compacts everything until the two are close.
#include <algorithm>
#include <atomic>
#include <utility>

#include "base/shortcuts.h"
#include "replica/full_disk.h"
#include "replica/jobs/all_jobs.h"
#include "types/core/logical_size.h"

namespace metastore::replica::jobs {
namespace {

constexpr int64_t kCompactionRestNs = 500'000'000;
constexpr int64_t kHurriedRestNs = 20'000'000;  // on a quiet node, or when space is short
constexpr int64_t kDeadRangeIntervalNs = 2'000'000'000;
// A node that commits less than 10 KB/s counts as quiet.
constexpr int64_t kBusyNsPerByte = 100'000;
constexpr int64_t kMaxPauseNs = 48'000'000'000;
constexpr uint64_t kMinSweptBytes = 512 << 10;

class CompactionJob final : public Job {
 public:
  explicit CompactionJob(engine::Engine* engine)
      : Job({.name = "tombstones", .scales = false, .is_local = true, .rest_ns = kHurriedRestNs}),
        engine_(engine) {}

  Backlog Measure(const Round& round) override {
    if (std::exchange(applied_, round.node.applied) != applied_) written_ns_ = round.node.now_ns;
    const uint64_t steps = steps_;
    if (std::exchange(seen_steps_, steps) != steps) ended_ns_ = round.node.now_ns;
    const bool rests = steps > 0 && !hurries_ && round.node.now_ns - ended_ns_ < kCompactionRestNs;
    return {tombstones_, steps, rests};
  }

  Step Plan(const Round& round, uint64_t /*shares*/, bool /*stuck*/) override {
    const int64_t now_ns = round.node.now_ns;
    const bool urgent = round.node.own_disk_nearly_full;
    if (tombstones_ == 0) waiting_since_ns_ = now_ns;
    // Waiting lets one pass cover many deletions.
    const bool begins =
        now_ns - written_ns_ >= kQuietNs || now_ns - waiting_since_ns_ >= kMaxTombstoneAgeNs;
    if (begins) waiting_since_ns_ = now_ns;
    const bool marks_ranges = now_ns - marked_ns_ >= kDeadRangeIntervalNs;
    if (marks_ranges) marked_ns_ = now_ns;
    const auto data_bytes = static_cast<uint64_t>(types::LogicalBytes(round.view));
    Step step;
    step.local_work = [=, this] {
      if (!shortcuts::kTombstoneCompaction) return static_cast<void>(++steps_);
      if (begins && engine_->HasManyDeletions()) SurviveIfFull(engine_->Flush());
      if (marks_ranges) SurviveIfFull(engine_->ReclaimSpace());
      Compact(begins, urgent, data_bytes, now_ns);
      ++steps_;
    };
    return step;
  }

 private:
  void Compact(bool begins, bool urgent, uint64_t data_bytes, int64_t now_ns) {
    const engine::EngineStats stats = engine_->Stats();
    const uint64_t written =
        stats.written_bytes - std::exchange(written_bytes_, stats.written_bytes);
    busy_until_ns_ =
        std::min(now_ns + pause_ns_,
                 std::max(busy_until_ns_, now_ns) + static_cast<int64_t>(written) * kBusyNsPerByte);
    const bool is_quiet = busy_until_ns_ < now_ns + kCompactionRestNs;
    // A load that comes in bursts must not be rewritten after each of them.
    if (!is_quiet && std::exchange(used_pause_, false))
      pause_ns_ = std::min(4 * pause_ns_, kMaxPauseNs);
    const uint64_t excess = std::max(stats.sst_bytes + stats.blob_bytes, data_bytes) - data_bytes;
    overhead_bytes_ = std::min(overhead_bytes_, excess);
    const uint64_t tolerated =
        std::max(kMinSweptBytes, (data_bytes + overhead_bytes_) / (sweeps_ ? 4 : 2));
    const bool sweeps = is_quiet && !stats.has_old_view && excess - overhead_bytes_ > tolerated;
    if (!std::exchange(sweeps_, sweeps) && sweeps) SurviveIfFull(engine_->Flush());

    const bool worthwhile = begins || in_pass_ || urgent;
    const Result<bool> tables = engine_->Compact({worthwhile, urgent || sweeps, is_quiet});
    const Result<bool> blobs = engine_->CollectBlobs(urgent || sweeps);
    const bool has_tables = SurviveIfFull(tables.status()) && *tables;
    const bool has_more = (SurviveIfFull(blobs.status()) && *blobs) || has_tables;
    in_pass_ = worthwhile && has_tables;
    used_pause_ = used_pause_ || (is_quiet && has_more);
    hurries_ = has_more && (is_quiet || stats.is_short_of_space);
    if (sweeps && !has_more && tables.ok() && blobs.ok()) overhead_bytes_ = excess;
    const Result<uint64_t> left = engine_->CountTombstones();
    if (SurviveIfFull(left.status())) tombstones_ = *left;
  }

  engine::Engine* const engine_;
  raft::Index applied_ = 0;
  int64_t written_ns_ = 0;
  int64_t waiting_since_ns_ = 0;
  int64_t marked_ns_ = 0;
  int64_t ended_ns_ = 0;
  uint64_t seen_steps_ = 0;
  std::atomic<uint64_t> steps_{0};
  std::atomic<bool> hurries_{false};
  std::atomic<uint64_t> tombstones_{0};
  // The rest belongs to the steps.
  bool in_pass_ = false;
  bool sweeps_ = false;
  uint64_t overhead_bytes_ = 0;  // what the last sweep could not remove, such as indexes
  uint64_t written_bytes_ = 0;
  int64_t busy_until_ns_ = 0;
  int64_t pause_ns_ = kQuietNs;  // in heavy writing, after which the node is quiet
  bool used_pause_ = false;
};

}  // namespace

std::unique_ptr<Job> MakeCompactionJob(const JobOptions& options) {
  return std::make_unique<CompactionJob>(options.engine);
}

}  // namespace metastore::replica::jobs
