#include "engine/core/subscriber_counts.h"

#include <algorithm>
#include <utility>

#include "base/glob.h"

namespace metastore::engine {

bool SubscriberCounts::Set(uint64_t node, const ChannelCount& count) {
  const MutexLock lock(mutex_);
  Tables& tables = nodes_[node];
  Table& table = tables[static_cast<size_t>(count.kind)];
  const size_t bytes = count.name.size() + kCountedNameOverheadBytes;
  if (const auto known = table.clients.find(count.name); known != table.clients.end()) {
    if (count.clients > 0) return std::exchange(known->second, count.clients) != count.clients;
    table.clients.erase(known);
    table.bytes -= bytes;
    return true;
  }
  size_t total_bytes = bytes;
  for (const Table& other : tables) total_bytes += other.bytes;
  if (count.clients == 0 || count.name.size() > kMaxCountedNameBytes ||
      total_bytes > kMaxCountedBytesPerNode) {
    return false;
  }
  table.clients.emplace(count.name, count.clients);
  table.bytes += bytes;
  return true;
}

std::vector<ChannelCount> SubscriberCounts::Remove(uint64_t node) {
  const MutexLock lock(mutex_);
  std::vector<ChannelCount> removed;
  for (size_t kind = 0; kind < kChannelKinds; ++kind) {
    for (const auto& [name, clients] : nodes_[node][kind].clients) {
      removed.push_back({static_cast<ChannelKind>(kind), name, clients});
    }
  }
  nodes_.erase(node);
  return removed;
}

void SubscriberCounts::Clear() {
  const MutexLock lock(mutex_);
  nodes_.clear();
}

bool SubscriberCounts::Has(uint64_t node) const {
  const MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  return found != nodes_.end() &&
         std::ranges::any_of(found->second, [](const Table& table) { return table.bytes > 0; });
}

int64_t SubscriberCounts::Subscribers(ChannelKind kind, std::string_view name,
                                      uint64_t except) const {
  const MutexLock lock(mutex_);
  int64_t sum = 0;
  for (const auto& [node, tables] : nodes_) {
    if (node == except) continue;
    const auto& clients = tables[static_cast<size_t>(kind)].clients;
    if (const auto found = clients.find(name); found != clients.end()) sum += found->second;
  }
  return sum;
}

bool SubscriberCounts::HasPatterns() const {
  const MutexLock lock(mutex_);
  return std::ranges::any_of(nodes_, [](const auto& node) {
    return !node.second[static_cast<size_t>(ChannelKind::kPattern)].clients.empty();
  });
}

int64_t SubscriberCounts::Receivers(bool shard, std::string_view channel, uint64_t except) const {
  if (shard) return Subscribers(ChannelKind::kShard, channel, except);
  int64_t sum = Subscribers(ChannelKind::kPlain, channel, except);
  const MutexLock lock(mutex_);
  for (const auto& [node, tables] : nodes_) {
    if (node == except) continue;
    const Table& patterns = tables[static_cast<size_t>(ChannelKind::kPattern)];
    for (const auto& [pattern, clients] : patterns.clients) {
      if (GlobMatch(pattern, channel)) sum += clients;
    }
  }
  return sum;
}

std::set<std::string> SubscriberCounts::Names(ChannelKind kind, std::string_view pattern,
                                              uint64_t except) const {
  const MutexLock lock(mutex_);
  std::set<std::string> names;
  for (const auto& [node, tables] : nodes_) {
    if (node == except) continue;
    for (const auto& [name, clients] : tables[static_cast<size_t>(kind)].clients) {
      if (pattern.empty() || GlobMatch(pattern, name)) names.insert(name);
    }
  }
  return names;
}

}  // namespace metastore::engine
