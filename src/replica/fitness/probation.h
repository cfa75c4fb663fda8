// Probation: the time for which a member that has led badly is passed over. It grows with each
// repetition, so a fault that comes and goes moves leadership ever more rarely.
#pragma once

#include <algorithm>
#include <cstdint>

namespace metastore::replica {

class Probation {
 public:
  static constexpr int64_t kFactor = 8;
  // After this long without a probation, the next one is short again.
  static constexpr int64_t kLongestNs = 3'600'000'000'000;

  // Does nothing during a probation.
  void Begin(int64_t least_ns, int64_t now_ns) {
    if (Lasts(now_ns)) return;
    if (now_ns - ends_ns_ > kLongestNs) length_ns_ = 0;
    length_ns_ = std::clamp(kFactor * length_ns_, least_ns, kLongestNs);
    ends_ns_ = now_ns + length_ns_;
  }
  bool Lasts(int64_t now_ns) const { return now_ns < ends_ns_; }
  int64_t length_ns() const { return length_ns_; }

 private:
  int64_t length_ns_ = 0;
  int64_t ends_ns_ = 0;
};

}  // namespace metastore::replica
