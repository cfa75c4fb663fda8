// MissHistory: the hashes of what a full cache has recently missed. A miss that repeats would have
// been a hit with more memory, unlike the misses of a scan or a bulk load. New hashes overwrite old
// ones at random. Its owner serializes all calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace metastore::engine {

class MissHistory {
 public:
  // Remembers about twice as many misses as the cache has entries. A new size forgets all.
  void Fit(size_t entries) {
    if (marks_.size() < entries || marks_.size() > 4 * entries) {
      marks_ = std::vector<uint16_t>(2 * entries);
    }
  }

  // Records a miss, and returns whether it repeats an earlier one.
  bool Add(uint64_t hash) {
    if (marks_.empty()) return false;
    const auto mark = static_cast<uint16_t>(hash >> 16 | 1);
    const bool repeats = std::exchange(MarkOf(hash), mark) == mark;
    repeats_ += repeats ? 1 : 0;
    return repeats;
  }
  void Forget(uint64_t hash) {
    if (!marks_.empty()) MarkOf(hash) = 0;
  }

  uint64_t repeats() const { return repeats_; }
  size_t bytes() const { return marks_.size() * sizeof(uint16_t); }

 private:
  uint16_t& MarkOf(uint64_t hash) { return marks_[(hash >> 32) % marks_.size()]; }

  std::vector<uint16_t> marks_;
  uint64_t repeats_ = 0;
};

}  // namespace metastore::engine
