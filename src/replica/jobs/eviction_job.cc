// The job that proposes victims while the data exceeds maxmemory. The VictimPool sizes each step,
// and writers are held by the exact ceiling in evict::NodeState, so the job does not scale.
#include <algorithm>
#include <string>
#include <vector>

#include "machine/evict/victims.h"
#include "replica/jobs/all_jobs.h"

namespace metastore::replica::jobs {
namespace {

// The pool's memory is freed after this long without a step.
constexpr int64_t kPoolIdleNs = 10'000'000'000;

class EvictionJob final : public Job {
 public:
  explicit EvictionJob(const JobOptions& options)
      : Job({.name = "eviction", .scales = false, .rest_ns = 0}),
        state_(options.eviction),
        pool_(&state_->usage, options.writes, options.seed) {}

  bool IsUrgent() const override { return state_->must_evict; }

  Backlog Measure(const Round& round) override {
    if (round.node.now_ns - planned_ns_ >= kPoolIdleNs) {
      planned_ns_ = round.node.now_ns;
      pool_.Clear();
    }
    const int64_t excess_bytes = std::max<int64_t>(1, state_->used_bytes - state_->limit_bytes);
    return {state_->must_evict ? static_cast<uint64_t>(excess_bytes) : 0, state_->progress()};
  }

  Step Plan(const Round& round, uint64_t /*shares*/, bool stuck) override {
    planned_ns_ = round.node.now_ns;
    const std::vector<std::string> victims =
        pool_.Choose(round.view, state_->used_bytes, stuck, round.node.now_ns / 1'000'000);
    Step step;
    if (victims.empty()) return step;
    step.items.Add(ItemKind::kEvict, 2, 0,
                   std::vector<std::string_view>(victims.begin(), victims.end()));
    return step;
  }

 private:
  evict::NodeState* const state_;
  evict::VictimPool pool_;
  int64_t planned_ns_ = 0;
};

}  // namespace

std::unique_ptr<Job> MakeEvictionJob(const JobOptions& options) {
  return std::make_unique<EvictionJob>(options);
}

}  // namespace metastore::replica::jobs
