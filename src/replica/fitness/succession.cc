#include "replica/fitness/succession.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace metastore::replica {
namespace {

// Only a leader with a sound state can repair the others.
auto Soundness(const Fitness& fitness) {
  return std::pair(fitness.condition != Condition::kUnable,
                   -static_cast<int>(fitness.state_health));
}

// A member that is merely slow and can serve everybody is better than one that cannot.
auto Delivery(const Fitness& fitness) {
  return std::tuple(Soundness(fitness), std::min(fitness.condition, Condition::kSlow),
                    fitness.working_links, fitness.condition);
}

auto Rank(const Fitness& fitness) {
  const int64_t priority = fitness.placement.priority;
  return std::tuple(Delivery(fitness), priority != 0, -priority);
}

// A transfer first brings its target's log up to date. A leader that resigns cannot do that, and
// only the longest of the remaining logs is sure to get the votes.
const Candidate* Best(std::span<const Candidate> candidates, bool resigns) {
  const auto best = std::ranges::max_element(candidates, {}, [resigns](const Candidate& one) {
    return std::tuple(one.fitness.condition != Condition::kUnable, resigns ? one.match_index : 0,
                      one.is_ready, Rank(one.fitness), one.fitness.applied_index, one.match_index);
  });
  return best == candidates.end() ? nullptr : &*best;
}

}  // namespace

Succession::Decision Succession::Lead(const Fitness& own, std::span<const Candidate> candidates,
                                      const Timing& timing) {
  const bool resigns = own.condition == Condition::kUnable;
  const Candidate* const best = Best(candidates, resigns);
  const bool is_outranked =
      best != nullptr && (resigns ? best->fitness.condition != Condition::kUnable
                                  : best->is_ready && Rank(best->fitness) > Rank(own));
  if (!is_outranked) {
    outranked_ns_ = std::max<int64_t>(0, outranked_ns_ - timing.step_ns);
    patience_ns_ -= (patience_ns_ - kLeastPatienceNs) / (kPatienceDecayNs / timing.step_ns);
    next_patience_ns_ = patience_ns_;
    return {best};
  }
  outranked_ns_ += timing.step_ns;
  int64_t wait_ns = kLeastPatienceNs;
  if (!resigns && best->fitness.state_health < own.state_health) {
    wait_ns = 0;  // no noise can cause this
  } else if (own.condition < std::min(Condition::kSick, best->fitness.condition)) {
    wait_ns = timing.urgent_ns;
  } else if (Delivery(best->fitness) > Delivery(own)) {
    wait_ns = patience_ns_;
    // The successor must have heard of it by the time of the transfer.
    if (2 * outranked_ns_ >= wait_ns) {
      next_patience_ns_ = std::min(kPatienceFactor * patience_ns_, kMostPatienceNs);
    }
  }
  wait_ns += timing.slack_ns;
  if (outranked_ns_ < wait_ns) return {best};
  if (own.condition >= Condition::kSick && own.condition < best->fitness.condition) {
    probation_.Begin(kLeastProbationNs, timing.now_ns);
  }
  outranked_ns_ = wait_ns / 2;  // a transfer that fails is repeated after the other half
  return {best, resigns ? Action::kResign : Action::kTransfer};
}

void Succession::Follow(const Fitness* leader) {
  outranked_ns_ = 0;
  if (leader != nullptr) {
    next_patience_ns_ = std::clamp(leader->patience_ns, kLeastPatienceNs, kMostPatienceNs);
  }
  patience_ns_ = next_patience_ns_;
}

// Smaller differences do not justify a slower failover; the new leader corrects them.
raft::Deferral Succession::DeferralOf(const Fitness& own, std::span<const Candidate> candidates) {
  const auto coarse_rank = [](const Fitness& fitness) {
    return std::tuple(Soundness(fitness), fitness.condition, fitness.placement.priority != 0);
  };
  const auto is_better = [&](const Candidate& other) {
    return other.fitness.condition != Condition::kUnable &&
           coarse_rank(other.fitness) > coarse_rank(own);
  };
  if (std::ranges::none_of(candidates, is_better)) return raft::Deferral::kNone;
  // A leader that has resigned often has the longest log, and must not win because of it.
  return own.condition == Condition::kUnable ? raft::Deferral::kLong : raft::Deferral::kBrief;
}

}  // namespace metastore::replica
