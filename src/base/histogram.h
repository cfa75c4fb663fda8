// Latency histograms in microseconds. Bucket i counts times below 2^i, and the last one the rest.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

#include "base/published.h"

namespace metastore {

inline constexpr int kLatencyBuckets = 28;
using LatencyBuckets = std::array<uint64_t, kLatencyBuckets>;

inline int LatencyBucketOf(uint64_t us) {
  return std::min(64 - std::countl_zero(us), kLatencyBuckets - 1);
}

struct Histogram {
  LatencyBuckets buckets{};
  uint64_t count = 0;
  uint64_t sum_us = 0;
};

// One thread at a time records; any thread reads.
class PublishedHistogram {
 public:
  void Record(uint64_t us, uint64_t times = 1) {
    buckets_[LatencyBucketOf(us)].Add(times);
    sum_us_.Add(us * times);
  }

  void AddTo(Histogram* sum) const {
    for (int i = 0; i < kLatencyBuckets; ++i) {
      const uint64_t count = buckets_[i];
      sum->buckets[i] += count;
      sum->count += count;
    }
    sum->sum_us += sum_us_;
  }

 private:
  std::array<server::Published<uint64_t>, kLatencyBuckets> buckets_;
  server::Published<uint64_t> sum_us_;
};

}  // namespace metastore
