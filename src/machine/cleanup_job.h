// CleanupJob: a job whose items take no arguments, because the state itself says what is left to
// do. One item is one share.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "machine/job.h"

namespace metastore::replica::jobs {

class CleanupJob final : public Job {
 public:
  using Measurement = std::function<Backlog(const Round&)>;

  CleanupJob(const JobTraits& traits, ItemKind kind, Measurement measure)
      : Job(traits), kind_(kind), measure_(std::move(measure)) {}

  Backlog Measure(const Round& round) override { return measure_(round); }

  Step Plan(const Round& /*round*/, uint64_t shares, bool /*stuck*/) override {
    Step step;
    for (uint64_t i = 0; i < shares; ++i) step.items.Add(kind_, 2, 0, {});
    return step;
  }

 private:
  const ItemKind kind_;
  const Measurement measure_;
};

// These items never fail to remove something, so any applied entry may have been progress. The
// applied index stands still exactly when holding writers would not help.
inline Backlog Steady(const Round& round, uint64_t size) { return {size, round.node.applied}; }

}  // namespace metastore::replica::jobs
