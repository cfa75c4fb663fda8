#include "server/report/strain.h"

#include <algorithm>

namespace metastore::server {

StrainHistory& StrainHistory::OfProcess() {
  static StrainHistory history;
  return history;
}

void StrainHistory::Add(const Sample& sample) {
  const std::lock_guard lock(mutex_);
  samples_.pop_front();
  samples_.push_back(sample);
}

StrainHistory::Recent StrainHistory::Summarize() const {
  constexpr size_t kCalmS = 5;
  constexpr uint64_t kNsPerPercent = kWindowS * 10'000'000;
  const std::lock_guard lock(mutex_);
  const Sample& first = samples_.front();
  const Sample& last = samples_.back();
  const uint64_t lookups = last.cost.lookups - first.cost.lookups;
  const bool is_calm = last.write_stall_ns == samples_[kWindowS - kCalmS].write_stall_ns;
  return {lookups,
          (last.cost.excess_bytes - first.cost.excess_bytes) / std::max<uint64_t>(1, lookups),
          std::ranges::min(samples_, {}, &Sample::debt_bytes).debt_bytes,
          is_calm ? 0 : (last.write_stall_ns - first.write_stall_ns) / kNsPerPercent};
}

}  // namespace metastore::server
