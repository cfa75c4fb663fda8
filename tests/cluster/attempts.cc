#include "tests/cluster/attempts.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string_view>

namespace metastore::cluster_test {
namespace {

// Maps a time to the earliest acknowledgement of any attempt that was sent then or later.
std::map<int64_t, int64_t> EarliestAcknowledgements(const std::vector<Attempt>& attempts) {
  std::map<int64_t, int64_t> earliest;
  for (const Attempt& attempt : attempts) {
    if (attempt.outcome != Attempt::Outcome::kAcknowledged) continue;
    int64_t& at_ms = earliest.try_emplace(attempt.send_begin_ms, attempt.reply_ms).first->second;
    at_ms = std::min(at_ms, attempt.reply_ms);
  }
  int64_t least_ms = std::numeric_limits<int64_t>::max();
  for (auto it = earliest.rbegin(); it != earliest.rend(); ++it) {
    it->second = least_ms = std::min(least_ms, it->second);
  }
  return earliest;
}

// The time between the two in which nothing was acknowledged for more than `least_ms` on end.
int64_t OutagesMs(const std::vector<Attempt>& attempts, int64_t from_ms, int64_t to_ms,
                  int64_t least_ms) {
  std::set<int64_t> replies_ms;
  for (const Attempt& attempt : attempts) {
    if (attempt.outcome == Attempt::Outcome::kAcknowledged) replies_ms.insert(attempt.reply_ms);
  }
  int64_t sum_ms = 0;
  for (auto it = replies_ms.upper_bound(from_ms); it != replies_ms.end() && from_ms < to_ms;
       from_ms = *it++) {
    if (*it - from_ms > least_ms) sum_ms += std::min(*it, to_ms) - from_ms;
  }
  return sum_ms;
}

// Longer than the election that replaces a silent leader.
constexpr int64_t kOutageMs = 1200;

}  // namespace

AttemptReport CheckAttempts(const std::vector<Attempt>& attempts,
                            const std::vector<std::string>& effects, int64_t bound_ms) {
  AttemptReport report;
  const auto violation = [&report](const Attempt& attempt, const std::string& what) {
    report.violations.push_back(attempt.event + ": " + attempt.id + " " + what);
  };
  std::map<std::string_view, const Attempt*> by_id;
  for (const Attempt& attempt : attempts) by_id[attempt.id] = &attempt;
  const std::map<int64_t, int64_t> acknowledgements = EarliestAcknowledgements(attempts);

  // No attempt takes effect before it is sent, so the latest send time among the effects so far is
  // a lower bound on the time of the current one.
  int64_t effect_ms = std::numeric_limits<int64_t>::min();
  std::map<std::string_view, int> times_applied;
  for (const std::string& id : effects) {
    if (!by_id.contains(id)) {
      report.violations.push_back(id + " took effect but was never sent");
      continue;
    }
    const Attempt& attempt = *by_id[id];
    ++times_applied[id];
    effect_ms = std::max(effect_ms, attempt.send_begin_ms);
    const auto overtaken = acknowledgements.upper_bound(attempt.send_end_ms);
    if (overtaken != acknowledgements.end() && effect_ms > overtaken->second + bound_ms &&
        effect_ms > overtaken->second + bound_ms +
                        OutagesMs(attempts, overtaken->second, effect_ms, kOutageMs)) {
      violation(attempt, "took effect at least " + std::to_string(effect_ms - overtaken->second) +
                             " ms after it was overtaken");
    }
  }

  std::map<std::string_view, std::vector<const Attempt*>> effective_by_write;
  for (const Attempt& attempt : attempts) {
    const int times = times_applied[attempt.id];
    if (times == 0) {
      if (attempt.outcome == Attempt::Outcome::kAcknowledged) {
        violation(attempt, "was acknowledged but is lost");
      }
      continue;
    }
    if (times > 1) violation(attempt, "took effect " + std::to_string(times) + " times");
    if (attempt.outcome == Attempt::Outcome::kRefused) {
      violation(attempt, "was refused but took effect");
    }
    std::vector<const Attempt*>& effective = effective_by_write[attempt.write];
    effective.push_back(&attempt);
    if (effective.size() == 2) ++report.doubled[effective.front()->event];
  }
  return report;
}

}  // namespace metastore::cluster_test
