#include "engine/core/sentinel_directory.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace metastore::engine {
namespace {

bool IsAnnounceable(std::string_view name) {
  return !name.empty() && name.size() <= kMaxMasterNameBytes &&
         std::none_of(name.begin(), name.end(), [](unsigned char c) { return c <= ' '; });
}

}  // namespace

void SentinelDirectory::Ask(std::string_view name) {
  if (!IsAnnounceable(name)) return;
  const MutexLock lock(mutex_);
  if (!names_.contains(name)) has_news_ = true;
  Keep(name, now_ + 1);
}

void SentinelDirectory::Merge(const Names& names) {
  const MutexLock lock(mutex_);
  for (const auto& [name, asked_at] : names) {
    if (IsAnnounceable(name)) Keep(name, asked_at);
  }
}

void SentinelDirectory::Keep(std::string_view name, uint64_t asked_at) {
  now_ = std::max(now_, asked_at);
  uint64_t& known = names_[std::string(name)];
  known = std::max(known, asked_at);
  if (names_.size() <= kMaxMasterNames) return;
  const auto is_older = [](const auto& a, const auto& b) { return a.second < b.second; };
  names_.erase(std::min_element(names_.begin(), names_.end(), is_older));
  if (std::exchange(has_warned_, true)) return;
  log::warn(
      "Sentinel clients have asked for more than {} master names; +switch-master is no longer "
      "announced for the oldest, so let the clients share names",
      kMaxMasterNames);
}

SentinelDirectory::Names SentinelDirectory::names() const {
  const MutexLock lock(mutex_);
  return names_;
}

bool SentinelDirectory::IsInUse() const {
  const MutexLock lock(mutex_);
  return !names_.empty();
}

bool SentinelDirectory::TakeNews() {
  const MutexLock lock(mutex_);
  return std::exchange(has_news_, false);
}

void SentinelDirectory::SetPort(uint64_t node, uint16_t port) {
  const MutexLock lock(mutex_);
  if (port == 0) {
    ports_.erase(node);
  } else {
    ports_[node] = port;
  }
}

uint16_t SentinelDirectory::PortOf(uint64_t node) const {
  const MutexLock lock(mutex_);
  const auto found = ports_.find(node);
  return found == ports_.end() ? uint16_t{0} : found->second;
}

}  // namespace metastore::engine
