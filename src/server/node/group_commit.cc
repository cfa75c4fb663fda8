#include "server/node/group_commit.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/shortcuts.h"

namespace metastore::server {
namespace {

// A trial survives one hold that expires.
constexpr int kFirstTrust = 4;
// With less trust, one caller in 16 may miss the batch, and is the first in the next one.
constexpr int kFullTrust = 64;
constexpr size_t kStragglerShare = 16;
// On a fast disk, a batch costs more in wake-ups than in waiting, so callers get at least this
// long.
constexpr int64_t kMinPatienceNs = 1'000'000;
constexpr int64_t kBatchesPerWindow = 16;
constexpr int64_t kMinWindowNs = 10'000'000;
constexpr int64_t kMaxPauseNs = 4'000'000'000;
// A window with so long a gap between two batches measures nothing.
constexpr int64_t kIdleNs = 200'000'000;
// The sync does not wait longer for a loop that is busy with something else.
constexpr int64_t kMaxReleaseNs = 1'000'000;
constexpr double kMinGain = 1.03;

}  // namespace

int64_t GroupCommit::HoldUntil(Loop* loop, size_t calls, size_t bytes, int64_t now_ns) {
  if (!holds_ || bytes > kMaxGatheredBytes) return 0;
  const MutexLock lock(mutex_);
  if (release_end_ns_ != 0 || batch_ns_ > kMaxGatheredBatchNs) return 0;
  if (holders_.empty()) held_since_ns_ = now_ns;
  if (loop->held_calls == 0) holders_.push_back(loop);
  held_calls_ += calls - std::exchange(loop->held_calls, calls);
  callers_ = std::max<size_t>(callers_, held_calls_ + calls_in_flight_);
  // A client that needs longer than a batch takes is better off with two groups.
  const int64_t patience_ns = std::max(batch_ns_, kMinPatienceNs);
  const int64_t end_ns = std::min(held_since_ns_ + 3 * patience_ns,
                                  calls_in_flight_ > 0 ? INT64_MAX : answered_ns_ + patience_ns);
  const size_t stragglers = trust_ < kFullTrust ? callers_ / kStragglerShare : 0;
  const bool is_complete = held_calls_ + stragglers >= callers_;
  if (!is_complete && now_ns < end_ns) return end_ns;
  if (now_ns == held_since_ns_) return 0;
  window_.has_held = true;
  trust_ = is_complete ? std::min(trust_ + 1, kFullTrust) : (trust_ - kFirstTrust) / 2;
  if (trust_ < 0) Decide(/*holding_pays=*/false, now_ns);
  return 0;
}

void GroupCommit::Submitted(Loop* loop, size_t calls, int64_t now_ns) {
  const MutexLock lock(mutex_);
  std::erase(holders_, loop);
  held_calls_ -= std::exchange(loop->held_calls, 0);
  calls_in_flight_ += calls;
  callers_ = held_calls_ + calls_in_flight_;
  if (holders_.empty()) {
    release_end_ns_.store(0, std::memory_order_relaxed);
  } else if (release_end_ns_ == 0) {
    release_end_ns_ = now_ns + kMaxReleaseNs;
    for (const Loop* holder : holders_) holder->wake();
  }
}

void GroupCommit::Answered(const Loop& loop, const Answer& answer, size_t open_calls,
                           int64_t now_ns) {
  const MutexLock lock(mutex_);
  const size_t calls = held_calls_ - loop.held_calls + open_calls + calls_in_flight_;
  callers_ = std::max<size_t>(callers_, calls);
  calls_in_flight_ -= answer.calls;
  has_overlapped_ = calls > answer.calls;
  window_.overlaps += has_overlapped_;
  // One slow sync must not lengthen the next holds much.
  const int64_t most_ns = batch_ns_ == 0 ? INT64_MAX : 4 * batch_ns_ + kMinPatienceNs;
  const int64_t took_ns =
      std::min({now_ns - answer.submitted_ns, most_ns, 2 * kMaxGatheredBatchNs});
  batch_ns_ += (took_ns - batch_ns_) / 4;
  window_.writes += answer.writes;
  if (answer.submitted_ns - std::exchange(answered_ns_, now_ns) > kIdleNs) {
    holds_ = holding_pays_;
    window_ = {now_ns};
  } else if (now_ns - window_.start_ns >= WindowNs()) {
    EndWindow(now_ns);
  }
}

int64_t GroupCommit::WindowNs() const {
  return std::max(kMinWindowNs, kBatchesPerWindow * batch_ns_);
}

void GroupCommit::EndWindow(int64_t now_ns) {
  const Window window = std::exchange(window_, {now_ns});
  const auto writes = static_cast<double>(window.writes);
  const double rate = writes / static_cast<double>(now_ns - window.start_ns);
  // Where nobody has had to wait, holding has cost nothing, and it keeps the callers together.
  if (holds_ && !window.has_held) return;
  if (holds_ != holding_pays_) {
    const double gain = holds_ ? rate / usual_rate_ : usual_rate_ / rate;
    // By chance alone, a count of n varies by about its square root.
    return Decide(gain > kMinGain + 2 / std::sqrt(writes), now_ns);
  }
  usual_rate_ = rate;
  if (now_ns - decided_ns_ < pause_ns_ || !shortcuts::kGroupCommit) return;
  holds_ = !holds_ && window.overlaps > kBatchesPerWindow / 2;
  if (holds_) trust_ = kFirstTrust;
}

void GroupCommit::Decide(bool holding_pays, int64_t now_ns) {
  if (holding_pays != holding_pays_) pause_ns_ = 0;
  pause_ns_ = std::clamp(4 * pause_ns_, 2 * WindowNs(), kMaxPauseNs);
  holds_ = holding_pays_ = holding_pays;
  decided_ns_ = now_ns;
  window_ = {now_ns};
}

}  // namespace metastore::server
