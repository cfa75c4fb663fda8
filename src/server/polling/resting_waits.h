// RestingWaits: this loop's waits whose clients have timed out, but which stay in the replicated
// queues for a moment, so that the next poll of the same shape can take one over without the log.
// QueuedWaitIds ensures that no write serves a resting wait. Owning loop only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace metastore::server {

// A wait that no poll has taken over within this time is cancelled.
inline constexpr int64_t kMaxRestNs = 250'000'000;

class RestingWaits {
 public:
  struct Wait {
    uint64_t id = 0;
    std::string joined_variation;
    int64_t until_ns = 0;
  };

  bool empty() const { return by_id_.empty(); }
  int64_t next_deadline_ns() const { return empty() ? INT64_MAX : sweep_at_ns_; }

  void Add(const std::string& shape, Wait wait) {
    sweep_at_ns_ = std::min(next_deadline_ns(), wait.until_ns);
    const uint64_t id = wait.id;
    by_id_[id] = by_shape_.emplace(shape, std::move(wait));
  }
  // The one that has rested longest, or null.
  const Wait* Find(const std::string& shape) const {
    const auto found = by_shape_.lower_bound(shape);
    return found == by_shape_.end() || found->first != shape ? nullptr : &found->second;
  }
  // False: there is no such wait.
  bool Remove(uint64_t id) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return false;
    by_shape_.erase(found->second);
    by_id_.erase(found);
    return true;
  }
  // Removes the waits whose time has ended by `now_ns`, and returns their IDs.
  std::vector<uint64_t> TakeExpired(int64_t now_ns) {
    std::vector<uint64_t> ids;
    if (now_ns < next_deadline_ns()) return ids;
    sweep_at_ns_ = INT64_MAX;
    for (const auto& [shape, wait] : by_shape_) {
      if (wait.until_ns <= now_ns) {
        ids.push_back(wait.id);
      } else {
        sweep_at_ns_ = std::min(sweep_at_ns_, wait.until_ns);
      }
    }
    for (const uint64_t id : ids) Remove(id);
    return ids;
  }

 private:
  using ByShape = std::multimap<std::string, Wait>;

  ByShape by_shape_;
  std::unordered_map<uint64_t, ByShape::iterator> by_id_;
  int64_t sweep_at_ns_ = INT64_MAX;
};

}  // namespace metastore::server
