// How many clients of this node are subscribed to what, all io loops together: PUBLISH's reply and
// PUBSUB. Any thread; one lock, taken when a client subscribes and when somebody asks, never when a
// message is delivered.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "engine/core/subscriber_counts.h"

namespace metastore::server {

using engine::ChannelKind;
using engine::kChannelKinds;

class Subscriptions {
 public:
  void Add(ChannelKind kind, std::string_view channel);
  void Remove(ChannelKind kind, std::string_view channel);

  // Different channels, or patterns.
  size_t Count(ChannelKind kind) const;
  // Clients subscribed to the channel by its name.
  int64_t Subscribers(ChannelKind kind, std::string_view channel) const;
  // Deliveries of a message: a client counts for the channel and for each pattern that matches.
  int64_t Receivers(bool shard, std::string_view channel) const;
  // In the order of their bytes; all if the pattern is empty.
  std::vector<std::string> Names(ChannelKind kind, std::string_view pattern) const;

  // Counts the loops with changes that follow commands which apply has not reached. For such a
  // command, only the replicated counts are right.
  void AddAheadOfLog(int loops) { ahead_of_log_ += loops; }
  bool is_ahead_of_log() const { return ahead_of_log_ > 0; }

  // The replicated counts follow these through reports. After Invalidate, changes are no longer
  // recorded and the next report is complete.
  struct Report {
    bool complete = false;  // it replaces all earlier counts of this node
    std::vector<engine::ChannelCount> counts;
  };
  bool changed() const { return changed_.load(std::memory_order_relaxed); }
  bool invalid() const { return invalid_.load(std::memory_order_relaxed); }
  void Invalidate();
  // Calls to `submit` do not overlap, so the reports of all loops enter the log in order.
  void TakeReport(const std::function<void(const Report&)>& submit);

 private:
  void RecordChange(ChannelKind kind, std::string_view channel) REQUIRES(mutex_);

  using Table = std::map<std::string, int64_t, std::less<>>;
  Table& table(ChannelKind kind) REQUIRES(mutex_) { return tables_[static_cast<size_t>(kind)]; }
  const Table& table(ChannelKind kind) const REQUIRES(mutex_) {
    return tables_[static_cast<size_t>(kind)];
  }

  Mutex report_mutex_;
  mutable Mutex mutex_;
  std::set<std::pair<ChannelKind, std::string>> changes_ GUARDED_BY(mutex_);
  bool ever_used_ GUARDED_BY(mutex_) = false;
  std::atomic<bool> changed_{false};
  std::atomic<bool> invalid_{false};
  std::atomic<int> ahead_of_log_{0};
  std::array<Table, kChannelKinds> tables_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
