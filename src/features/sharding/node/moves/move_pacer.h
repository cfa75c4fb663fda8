// MovePacer: says when a move should pause. With shard-move-rate it keeps to that many bytes per
// second. Without, a move on a busy shard works for a quarter of the time, and otherwise always.
#pragma once

#include <algorithm>
#include <cstdint>

#include "features/sharding/node/port.h"

namespace metastore::sharding {

class MovePacer {
 public:
  explicit MovePacer(Port* port) : port_(*port), since_ns_(port->now_ns()) {}

  // Small enough that a low rate is kept smoothly.
  size_t message_bytes() const {
    if (rate_ == 0) return kMaxMessageBytes;
    return std::clamp<uint64_t>(rate_ / kMessagesPerSecond, kMinMessageBytes, kMaxMessageBytes);
  }

  // Accounts for work that has sent so many bytes. True: pause, and without a rate finish that work
  // first. Finishing costs a round trip, so the work between pauses grows with `window_scale`.
  bool Spend(size_t bytes, size_t window_scale = 1) {
    const NodeFacts facts = port_.facts();
    rate_ = facts.move_bytes_per_s;
    spent_bytes_ += bytes;
    work_ms_ = -1;
    if (rate_ != 0 ? RateLagMs() > 0 : facts.commands_per_s >= kBusyCommandsPerSecond) {
      return rate_ != 0 || ElapsedMs() >= kMinWorkMs * static_cast<int64_t>(window_scale);
    }
    Restart();
    return false;
  }

  bool has_rate() const { return rate_ != 0; }

  // Call it until it returns 0, and sleep for that long in between.
  int64_t NextSleepMs() {
    rate_ = port_.facts().move_bytes_per_s;
    if (work_ms_ < 0) work_ms_ = ElapsedMs();
    const int64_t pause_ms = std::min(kPausePerWork * work_ms_, kMaxPauseMs);
    const int64_t left_ms = rate_ != 0 ? RateLagMs() : work_ms_ + pause_ms - ElapsedMs();
    if (left_ms > 0) return std::min(left_ms, kMaxSleepMs);
    Restart();
    return 0;
  }

 private:
  static constexpr uint64_t kMinMessageBytes = 4 << 10;
  static constexpr uint64_t kMaxMessageBytes = 256 << 10;
  static constexpr uint64_t kMessagesPerSecond = 20;
  static constexpr uint64_t kBusyCommandsPerSecond = 200;
  static constexpr int64_t kMinWorkMs = 10;
  static constexpr int64_t kPausePerWork = 3;
  static constexpr int64_t kMaxPauseMs = 1000;  // a target that stalled has done no work
  static constexpr int64_t kMaxSleepMs = 50;

  int64_t ElapsedMs() const { return (port_.now_ns() - since_ns_) / 1'000'000; }
  int64_t RateLagMs() const {
    return static_cast<int64_t>(spent_bytes_ * 1000 / rate_) - ElapsedMs();
  }
  void Restart() {
    since_ns_ = port_.now_ns();
    spent_bytes_ = 0;
  }

  Port& port_;
  uint64_t rate_ = port_.facts().move_bytes_per_s;
  int64_t since_ns_;  // the end of the last pause
  uint64_t spent_bytes_ = 0;
  int64_t work_ms_ = -1;  // before the current pause; negative outside of one
};

}  // namespace metastore::sharding
