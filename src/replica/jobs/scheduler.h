// Scheduler: decides when each background job takes a step, how large that step is, and when
// writers must wait. It has no thread or clock, so the simulator runs it as it is. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "engine/engine.h"
#include "machine/job.h"
#include "replica/jobs/board.h"
#include "replica/jobs/step_limit.h"
#include "replica/jobs/throttle.h"

namespace metastore::replica::jobs {

inline constexpr int64_t kMeasureIntervalNs = 100'000'000;
inline constexpr int64_t kIdleMeasureIntervalNs = 500'000'000;
// A step has one share for so many units of backlog, up to kMaxShares.
inline constexpr uint64_t kUnitsPerShare = 8;
inline constexpr uint64_t kMaxShares = 16;
// Writers are slowed when a backlog grows beyond so many units.
inline constexpr uint64_t kThrottleUnits = 2 * kUnitsPerShare * kMaxShares;

class Scheduler {
 public:
  // Hands a step to the log or to another thread. OnStepEnded with the same number must follow,
  // whatever the outcome, and not from within this call.
  using StartStep = std::function<void(size_t job, Step step)>;

  Scheduler(const engine::Engine* engine, std::vector<std::unique_ptr<Job>> jobs, StartStep start);

  // Does what is due and returns when to call it again. Call it also after OnStepEnded and when a
  // job becomes urgent. The engine should show the effects of the steps that have ended.
  // With `is_idle`, nothing but this node's own steps can change a backlog that it could work on.
  int64_t Run(const Conditions& node, bool is_idle = false);
  void OnStepEnded(size_t job);

  const Board& board() const { return board_; }  // any thread

 private:
  struct Slot {
    std::unique_ptr<Job> job;
    Backlog backlog;
    Throttle throttle;
    StepLimit limit;
    bool in_flight = false;
    bool ended = false;  // a step has ended since the last measurement
    uint64_t progress_at_start = 0;
    int64_t futile_attempts = 0;
    int64_t measure_ns = 0;     // the next measurement
    int64_t rest_until_ns = 0;  // no step begins earlier
  };

  int64_t DueNs(const Slot& slot, const Conditions& node) const;
  void Visit(size_t job, const Round& round);
  void ThrottleWriters(int64_t now_ns);

  const engine::Engine* const engine_;
  const StartStep start_;
  std::vector<Slot> slots_;
  Board board_;
  int64_t next_cycle_ns_ = 0;
  int64_t next_measure_ns_ = 0;  // of all jobs together, so that the thread wakes once for them
};

}  // namespace metastore::replica::jobs
