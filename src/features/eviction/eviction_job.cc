// The job that proposes victims while the data exceeds maxmemory. The VictimPool sizes each step,
// and writers are held by the exact ceiling in NodeState, so the job does not scale.
#include <algorithm>
#include <string>
#include <vector>

#include "features/eviction/eviction.h"
#include "features/eviction/limit.h"
#include "features/eviction/victims.h"

namespace metastore::eviction {
namespace {

using replica::jobs::Backlog;
using replica::jobs::JobOptions;
using replica::jobs::Round;
using replica::jobs::Step;

// The pool's memory is freed after this long without a step.
constexpr int64_t kPoolIdleNs = 10'000'000'000;

class EvictionJob final : public replica::jobs::Job {
 public:
  explicit EvictionJob(const JobOptions& options)
      : Job({.name = "eviction", .scales = false, .rest_ns = 0}),
        state_(&options.interest->Shared<NodeState>()),
        pool_(&state_->usage, options.follows_commits ? &state_->writes : &no_writes_,
              options.seed) {}

  bool IsUrgent() const override { return state_->must_shrink; }

  Backlog Measure(const Round& round) override {
    if (round.node.now_ns - planned_ns_ >= kPoolIdleNs) {
      planned_ns_ = round.node.now_ns;
      pool_.Clear();
    }
    const int64_t limit = state_->limit_bytes;
    const int64_t excess_bytes = std::max<int64_t>(1, limit == 0 ? 0 : state_->used_bytes - limit);
    return {state_->must_shrink ? static_cast<uint64_t>(excess_bytes) : 0, state_->progress()};
  }

  Step Plan(const Round& round, uint64_t /*shares*/, bool stuck) override {
    planned_ns_ = round.node.now_ns;
    const int db = NextDatabase();
    const int64_t used_bytes =
        db == kAllDatabases ? state_->used_bytes : state_->database_bytes[static_cast<size_t>(db)];
    const std::vector<std::string> victims =
        pool_.Choose(round.view, used_bytes, stuck, round.node.now_ns / 1'000'000, db);
    Step step;
    if (victims.empty()) return step;
    step.items.Add(replica::ItemKind::kEvict, 2, 0,
                   std::vector<std::string_view>(victims.begin(), victims.end()));
    return step;
  }

 private:
  // The databases above their own limits take turns. They come before maxmemory, so that their
  // excess does not cost the others any keys.
  int NextDatabase() {
    const uint32_t shrinking = state_->shrinking_databases;
    if (shrinking == 0) return kAllDatabases;
    do {
      db_ = (db_ + 1) % engine::kDatabases;
    } while ((shrinking >> db_ & 1) == 0);
    return db_;
  }

  NodeState* const state_;
  WriteFeed no_writes_;  // never opens, so the pool scans
  VictimPool pool_;
  int64_t planned_ns_ = 0;
  int db_ = 0;
};

}  // namespace

void Eviction::AddJobs(const JobOptions& options, replica::jobs::Jobs* jobs) const {
  if (options.interest != nullptr) jobs->push_back(std::make_unique<EvictionJob>(options));
}

}  // namespace metastore::eviction
