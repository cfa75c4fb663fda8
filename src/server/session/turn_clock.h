// TurnClock: the time of an io loop's turn, which is read when the turn begins and holds for all
// that is done in it. Owning loop only.
#pragma once

#include <cstdint>

#include "base/clock.h"

namespace metastore::server {

class TurnClock {
 public:
  explicit TurnClock(const Clock* clock) : clock_(clock) { Read(); }

  // False: the turn has begun before.
  bool Begin() {
    if (in_turn_) return false;
    in_turn_ = true;
    Read();
    return true;
  }
  void End() { in_turn_ = false; }

  int64_t wall_ms() const { return wall_ms_; }
  int64_t boot_ns() const { return boot_ns_; }

 private:
  void Read() {
    wall_ms_ = clock_->WallMs();
    boot_ns_ = clock_->BootNs();
  }

  const Clock* const clock_;
  bool in_turn_ = false;
  int64_t wall_ms_ = 0;
  int64_t boot_ns_ = 0;
};

}  // namespace metastore::server
