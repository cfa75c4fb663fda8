// StrainHistory: the last five minutes of the figures which show that a node is too small for its
// data or its writes. Any thread.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>

#include "engine/reads/lookup_cost.h"

namespace metastore::server {

class StrainHistory {
 public:
  static constexpr size_t kWindowS = 300;
  struct Sample {
    engine::LookupCost cost = {};
    uint64_t write_stall_ns = 0;
    uint64_t debt_bytes = 0;
  };
  struct Recent {
    uint64_t lookups = 0;
    uint64_t excess_bytes_per_lookup = 0;
    uint64_t least_debt_bytes = 0;
    // It is 0 once no write has been delayed for 5 s, so a bulk load that has ended leaves no
    // trace.
    uint64_t stalled_percent = 0;
  };

  static StrainHistory& OfProcess();
  // Call it once a second. The time before the first call counts as idle.
  void Add(const Sample& sample);
  Recent Summarize() const;

 private:
  mutable std::mutex mutex_;
  std::deque<Sample> samples_ = std::deque<Sample>(kWindowS + 1);  // the oldest first
};

}  // namespace metastore::server
