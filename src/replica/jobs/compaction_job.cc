// The job that gives each node's disk space back and keeps its scans fast: it compacts tombstones,
// dead ranges and blob files. RocksDB would do so only when new data arrives. A step blocks, so it
// also takes the measurement that the next round reports.
#include <atomic>
#include <utility>

#include "replica/full_disk.h"
#include "replica/jobs/all_jobs.h"

namespace metastore::replica::jobs {
namespace {

constexpr int64_t kCompactionRestNs = 500'000'000;
constexpr int64_t kDeadRangeIntervalNs = 2'000'000'000;

class CompactionJob final : public Job {
 public:
  explicit CompactionJob(engine::Engine* engine)
      : Job({.name = "tombstones",
             .scales = false,
             .is_local = true,
             .rest_ns = kCompactionRestNs}),
        engine_(engine) {}

  Backlog Measure(const Round& round) override {
    if (std::exchange(applied_, round.node.applied) != applied_) written_ns_ = round.node.now_ns;
    const uint64_t tombstones = tombstones_;
    return {tombstones, tombstones};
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
    Step step;
    step.local_work = [=, this] { Compact(begins, marks_ranges, urgent); };
    return step;
  }

 private:
  void Compact(bool begins, bool marks_ranges, bool urgent) {
    if (begins && engine_->HasManyDeletions()) SurviveIfFull(engine_->Flush());
    if (marks_ranges) SurviveIfFull(engine_->ReclaimSpace());
    if (begins || in_pass_ || urgent) {
      const Result<bool> more = engine_->CompactDeletions(urgent);
      in_pass_ = SurviveIfFull(more.status()) && *more;
    }
    SurviveIfFull(engine_->CollectBlobs(urgent));
    const Result<uint64_t> left = engine_->CountTombstones();
    if (SurviveIfFull(left.status())) tombstones_ = *left;
  }

  engine::Engine* const engine_;
  raft::Index applied_ = 0;
  int64_t written_ns_ = 0;
  int64_t waiting_since_ns_ = 0;
  int64_t marked_ns_ = 0;
  bool in_pass_ = false;  // belongs to the steps
  std::atomic<uint64_t> tombstones_{0};
};

}  // namespace

std::unique_ptr<Job> MakeCompactionJob(const JobOptions& options) {
  return std::make_unique<CompactionJob>(options.engine);
}

}  // namespace metastore::replica::jobs
