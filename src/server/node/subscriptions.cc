#include "server/node/subscriptions.h"

#include "base/check.h"
#include "base/glob.h"

namespace metastore::server {

void Subscriptions::Add(ChannelKind kind, std::string_view channel) {
  MutexLock lock(mutex_);
  Table& clients = table(kind);
  auto it = clients.find(channel);
  if (it == clients.end()) it = clients.emplace(channel, 0).first;
  ++it->second;
  RecordChange(kind, channel);
}

void Subscriptions::Remove(ChannelKind kind, std::string_view channel) {
  MutexLock lock(mutex_);
  Table& clients = table(kind);
  const auto it = clients.find(channel);
  CHECK(it != clients.end());
  RecordChange(kind, channel);
  if (--it->second == 0) clients.erase(it);
}

void Subscriptions::RecordChange(ChannelKind kind, std::string_view channel) {
  if (channel.size() > engine::kMaxCountedNameBytes) return;
  ever_used_ = true;
  changed_ = true;
  if (!invalid_) changes_.emplace(kind, channel);
}

void Subscriptions::Invalidate() {
  MutexLock lock(mutex_);
  changes_.clear();
  changed_ = ever_used_;
  invalid_ = ever_used_;
}

void Subscriptions::TakeReport(const std::function<void(const Report&)>& submit) {
  MutexLock in_order(report_mutex_);
  Report report;
  {
    MutexLock lock(mutex_);
    report.complete = invalid_.exchange(false);
    for (const auto& [kind, name] : std::exchange(changes_, {})) {
      const auto found = table(kind).find(name);
      report.counts.push_back(
          {kind, name, found == table(kind).end() ? 0 : static_cast<uint32_t>(found->second)});
    }
    for (size_t kind = 0; report.complete && kind < kChannelKinds; ++kind) {
      for (const auto& [name, clients] : tables_[kind]) {
        if (name.size() > engine::kMaxCountedNameBytes) continue;
        report.counts.push_back(
            {static_cast<ChannelKind>(kind), name, static_cast<uint32_t>(clients)});
      }
    }
  }
  if (report.complete || !report.counts.empty()) submit(report);
  // Cleared only now, so that a loop whose changes are in this report waits for its submission.
  MutexLock lock(mutex_);
  changed_ = invalid_ || !changes_.empty();
}

size_t Subscriptions::Count(ChannelKind kind) const {
  MutexLock lock(mutex_);
  return table(kind).size();
}

int64_t Subscriptions::Subscribers(ChannelKind kind, std::string_view channel) const {
  MutexLock lock(mutex_);
  const auto it = table(kind).find(channel);
  return it == table(kind).end() ? 0 : it->second;
}

int64_t Subscriptions::Receivers(bool shard, std::string_view channel) const {
  if (shard) return Subscribers(ChannelKind::kShard, channel);
  int64_t receivers = Subscribers(ChannelKind::kPlain, channel);
  MutexLock lock(mutex_);
  for (const auto& [pattern, clients] : table(ChannelKind::kPattern)) {
    if (GlobMatch(pattern, channel)) receivers += clients;
  }
  return receivers;
}

std::vector<std::string> Subscriptions::Names(ChannelKind kind, std::string_view pattern) const {
  MutexLock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, clients] : table(kind)) {
    if (pattern.empty() || GlobMatch(pattern, name)) names.push_back(name);
  }
  return names;
}

}  // namespace metastore::server
