#include "replica/jobs/scheduler.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace metastore::replica::jobs {
namespace {

// Each attempt in a row that achieves nothing lengthens the pause before the next by this much.
constexpr int64_t kBackoffNs = 1'000'000;

int64_t BackoffNs(int64_t futile_attempts) {
  return std::min(futile_attempts * kBackoffNs, kMeasureIntervalNs);
}

}  // namespace

Scheduler::Scheduler(const engine::Engine* engine, std::vector<std::unique_ptr<Job>> jobs,
                     StartStep start)
    : engine_(engine), start_(std::move(start)) {
  for (std::unique_ptr<Job>& job : jobs) {
    board_.rows.emplace_back().job = job->traits().name;
    slots_.emplace_back().job = std::move(job);
  }
}

void Scheduler::OnStepEnded(size_t job) {
  CHECK(slots_.at(job).in_flight);
  slots_[job].in_flight = false;
  slots_[job].ended = true;
  slots_[job].measure_ns = 0;
}

int64_t Scheduler::DueNs(const Slot& slot, const Conditions& node) const {
  const bool urgent = node.may_propose && !slot.in_flight && slot.job->IsUrgent();
  return urgent ? std::min(slot.measure_ns, slot.rest_until_ns) : slot.measure_ns;
}

int64_t Scheduler::Run(const Conditions& node, bool is_idle) {
  const int64_t due_ns = node.now_ns + (is_idle ? kIdleMeasureIntervalNs : kMeasureIntervalNs);
  if (node.now_ns >= next_measure_ns_ || due_ns < next_measure_ns_) next_measure_ns_ = due_ns;
  for (Slot& slot : slots_) slot.measure_ns = std::min(slot.measure_ns, next_measure_ns_);
  std::unique_ptr<engine::View> view;
  int64_t next_ns = INT64_MAX;
  for (size_t job = 0; job < slots_.size(); ++job) {
    if (DueNs(slots_[job], node) <= node.now_ns) {
      if (view == nullptr) view = engine_->NewView(node.expiry_clock_ms);
      Visit(job, {node, *view});
    }
    next_ns = std::min(next_ns, DueNs(slots_[job], node));
  }
  if (node.now_ns >= next_cycle_ns_) ThrottleWriters(node.now_ns);
  const bool throttles = board_.hold_writes_until_ns + kAdmitNs == next_cycle_ns_;
  return throttles ? std::min(next_ns, next_cycle_ns_) : next_ns;
}

// Measures a job, and starts its next step if one is due. A job has at most one step in flight, and
// each step is judged by the measurement after it. If it has left Backlog::progress unchanged, it
// was futile, and the pause grows with each such step. If it made progress and a job that scales
// still has a unit of backlog, the next step follows at once.
void Scheduler::Visit(size_t job, const Round& round) {
  Slot& slot = slots_[job];
  const JobTraits& traits = slot.job->traits();
  const int64_t now_ns = round.node.now_ns;
  const Backlog backlog = slot.backlog = slot.job->Measure(round);
  board_.rows[job].backlog.store(backlog.size, std::memory_order_relaxed);
  slot.measure_ns = next_measure_ns_;
  if (std::exchange(slot.ended, false)) {
    const bool futile = backlog.size > 0 && backlog.progress == slot.progress_at_start;
    slot.futile_attempts = futile ? slot.futile_attempts + 1 : 0;
    const bool hurries = traits.scales && backlog.size >= traits.unit && !futile;
    slot.rest_until_ns =
        now_ns + (hurries ? 0 : std::max(traits.rest_ns, BackoffNs(slot.futile_attempts)));
  }
  const bool wanted = traits.is_local || (round.node.may_propose && backlog.size > 0);
  if (slot.in_flight) return;
  if (!wanted || backlog.suspended) {
    slot.futile_attempts = 0;
    // An urgent job that finds nothing to do must not make the caller spin.
    if (slot.job->IsUrgent()) slot.rest_until_ns = now_ns + kBackoffNs;
    return;
  }
  if (now_ns < slot.rest_until_ns) {
    slot.measure_ns = std::min(slot.measure_ns, slot.rest_until_ns);
    return;
  }
  const uint64_t shares =
      traits.scales
          ? std::clamp<uint64_t>(backlog.size / traits.unit / kUnitsPerShare, 1, kMaxShares)
          : 1;
  const uint64_t allowed = slot.limit.Next(shares, 1, round.node.disk_reads);
  Step step = slot.job->Plan(round, allowed, slot.futile_attempts > 0);
  if (step.items.count() == 0 && !step.local_work) {
    slot.rest_until_ns = now_ns + BackoffNs(++slot.futile_attempts);
    return;
  }
  slot.in_flight = true;
  slot.progress_at_start = backlog.progress;
  slot.limit.OnStep(allowed, round.node.disk_reads);
  start_(job, std::move(step));
}

void Scheduler::ThrottleWriters(int64_t now_ns) {
  int64_t hold_ns = 0;
  for (Slot& slot : slots_) {
    const JobTraits& traits = slot.job->traits();
    if (!traits.scales) continue;
    hold_ns = std::max(
        hold_ns, slot.throttle.NextHoldNs(slot.backlog, kThrottleUnits * traits.unit, now_ns));
  }
  next_cycle_ns_ = now_ns + hold_ns + kAdmitNs;
  if (hold_ns == 0) return;
  board_.hold_writes_until_ns = now_ns + hold_ns;
  board_.throttled_ns += hold_ns;
}

}  // namespace metastore::replica::jobs
