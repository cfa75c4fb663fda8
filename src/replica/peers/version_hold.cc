#include "replica/peers/version_hold.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "engine/core/released_versions.h"

namespace metastore::replica {

void VersionHold::Open(raft::NodeId self, bool is_declared, std::string_view record) {
  if (!record.empty()) Merge(record.substr(1));
  const MutexLock lock(mutex_);
  self_ = self;
  declared_at_ = static_cast<char>(is_declared ? engine::kMachineVersion : 0);
  has_changed_ = declared_at_ != (record.empty() ? '\0' : record[0]);
  if (has_changed_) SetRequest(self, is_declared);
}

bool VersionHold::is_held() const {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(counters_,
                             [](const auto& counter) { return counter.second % 2 == 1; });
}

void VersionHold::Set(bool holds) {
  const MutexLock lock(mutex_);
  if (holds) return SetRequest(self_, true);
  for (const auto& [node, counter] : counters_) SetRequest(node, false);
}

void VersionHold::SetRequest(raft::NodeId node, bool holds) {
  uint64_t& counter = counters_[node];
  if ((counter % 2 == 1) == holds) return;
  ++counter;
  has_changed_ = true;
}

std::string VersionHold::Holds() const {
  std::string holds;
  for (const auto& [node, counter] : counters_) {
    PutVarint(&holds, node);
    PutVarint(&holds, counter);
  }
  return holds;
}

std::string VersionHold::Encode() const {
  const MutexLock lock(mutex_);
  return Holds();
}

void VersionHold::Merge(std::string_view holds) {
  const MutexLock lock(mutex_);
  uint64_t node = 0;
  uint64_t counter = 0;
  while (TakeVarint(&holds, &node) && TakeVarint(&holds, &counter)) {
    if (counters_.size() >= kMaxCounters && !counters_.contains(node)) continue;
    has_changed_ |= counter > counters_[node];
    counters_[node] = std::max(counters_[node], counter);
  }
}

std::optional<std::string> VersionHold::TakeRecord() {
  const MutexLock lock(mutex_);
  if (!std::exchange(has_changed_, false)) return std::nullopt;
  return declared_at_ + Holds();
}

}  // namespace metastore::replica
