// Freshness: how far this node's visible state may be behind the cluster.
//
// The node regularly asks for a linearizable read of its own. When that is granted, the state holds
// every write that was acknowledged before the node asked. Only this node's monotonic clock is
// involved and nothing is stored, so neither a wall clock, a delayed message, a deposed leader nor
// a restart can make the state look newer than it is. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

namespace metastore::replica {

class Freshness {
 public:
  static constexpr int64_t kIntervalNs = 100'000'000;

  // True: the caller is to ask now, and to call OnAnswer once. One question is in flight at a time.
  // One thread at a time calls this.
  bool Ask(int64_t now_ns) {
    if (asking_.load() || now_ns < next_ns_) return false;
    asking_.store(true);
    next_ns_ = now_ns + kIntervalNs;
    return true;
  }
  void OnAnswer(int64_t asked_ns, bool granted) {
    if (granted) current_at_ns_.store(asked_ns);
    timed_out_.store(!granted);
    asking_.store(false);
  }

  // An upper bound for a View that is taken after this call. Nothing: the state has not been
  // confirmed since the node started.
  std::optional<int64_t> StalenessMs(int64_t now_ns) const {
    const int64_t current_at_ns = current_at_ns_.load();
    if (current_at_ns == kNever) return std::nullopt;
    return now_ns <= current_at_ns ? 0 : (now_ns - current_at_ns + kNsPerMs - 1) / kNsPerMs;
  }
  // The last question got no answer within the request timeout.
  bool timed_out() const { return timed_out_.load(); }

  // The node started with data, and has applied all that its own log calls committed.
  bool recovered() const { return recovered_.load(); }
  void set_recovered() { recovered_.store(true); }

 private:
  static constexpr int64_t kNever = INT64_MIN;
  static constexpr int64_t kNsPerMs = 1'000'000;

  int64_t next_ns_ = 0;
  std::atomic<bool> asking_{false};
  std::atomic<int64_t> current_at_ns_{kNever};
  std::atomic<bool> timed_out_{false};
  std::atomic<bool> recovered_{false};
};

}  // namespace metastore::replica
