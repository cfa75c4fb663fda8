// LogMeter: the approximate size of any suffix of the log, from a mark every few bytes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

#include "raft/types.h"

namespace metastore::replica {

class LogMeter {
 public:
  // The log begins after `start`. An entry counts for at least `sector_bytes`.
  LogMeter(raft::Index start, uint64_t step_bytes, uint64_t sector_bytes)
      : step_bytes_(step_bytes), sector_bytes_(sector_bytes), start_{start, 0} {}

  void Add(const std::vector<raft::Entry>& entries) {
    for (const raft::Entry& entry : entries) {
      bytes_ += std::max<uint64_t>(entry.Size(), sector_bytes_);
      if (!marks_.empty() && bytes_ - marks_.back().bytes < step_bytes_) continue;
      while (!marks_.empty() && marks_.back().index >= entry.index) marks_.pop_back();
      marks_.push_back({entry.index, bytes_});
    }
  }
  void OnTruncated(raft::Index upto) {
    for (; !marks_.empty() && marks_[0].index <= upto; marks_.pop_front()) start_ = marks_[0];
  }
  void OnReplaced(raft::Index snapshot) {
    marks_.clear();
    start_ = {snapshot, bytes_};
  }

  // The last marked entry that is followed by at least `bytes`, or 0.
  raft::Index LastBefore(uint64_t bytes) const {
    if (bytes_ <= bytes) return 0;
    const auto after = std::ranges::upper_bound(marks_, bytes_ - bytes, {}, &Mark::bytes);
    return after == marks_.begin() ? 0 : std::prev(after)->index;
  }
  uint64_t BytesAfter(raft::Index index, raft::Index last) const {
    if (index >= last) return 0;
    const auto after = std::ranges::upper_bound(marks_, index, {}, &Mark::index);
    const Mark from = after != marks_.begin() ? *std::prev(after) : start_;
    const Mark to = after != marks_.end() ? *after : Mark{last, bytes_};
    if (index <= from.index || to.index <= from.index) return bytes_ - from.bytes;
    return bytes_ - from.bytes -
           (to.bytes - from.bytes) * (index - from.index) / (to.index - from.index);
  }

 private:
  struct Mark {
    raft::Index index;
    uint64_t bytes;  // of all entries added up to it
  };

  const uint64_t step_bytes_;
  const uint64_t sector_bytes_;
  Mark start_;  // the last mark that was truncated
  std::deque<Mark> marks_;
  uint64_t bytes_ = 0;
};

}  // namespace metastore::replica
