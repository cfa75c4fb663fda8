#include "acl/acl_log.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace metastore::server {
namespace {

// Redis's: the same refusals within this time are one entry, if it is among the newest.
constexpr int64_t kGroupMs = 60'000;
constexpr size_t kGroupSearch = 10;

constexpr std::string_view kReasons[] = {"auth", "command", "key", "channel", "database"};

size_t IndexOf(std::string_view reason) {
  const auto found = std::find(std::begin(kReasons), std::end(kReasons), reason);
  CHECK(found != std::end(kReasons));
  return static_cast<size_t>(found - std::begin(kReasons));
}

bool AreAlike(const AclLogEntry& a, const AclLogEntry& b) {
  return a.reason == b.reason && a.context == b.context && a.object == b.object && a.user == b.user;
}

}  // namespace

void AclLog::Add(AclLogEntry entry, int64_t now_ms, size_t most) {
  refused_[IndexOf(entry.reason)].fetch_add(1, std::memory_order_relaxed);
  entry.object.resize(std::min(entry.object.size(), kMaxAclObjectBytes));
  entry.user.resize(std::min(entry.user.size(), kMaxAclObjectBytes));
  MutexLock lock(mutex_);
  const auto end =
      entries_.begin() + static_cast<ptrdiff_t>(std::min(kGroupSearch, entries_.size()));
  const auto same = std::find_if(entries_.begin(), end, [&](const AclLogEntry& old) {
    return AreAlike(old, entry) && now_ms - old.updated_ms <= kGroupMs;
  });
  if (same != end) {
    entry.id = same->id;
    entry.count = same->count + 1;
    entry.created_ms = same->created_ms;
    entries_.erase(same);
  } else {
    entry.id = next_id_++;
    entry.created_ms = now_ms;
  }
  entry.updated_ms = now_ms;
  entries_.push_front(std::move(entry));
  if (entries_.size() > most) entries_.resize(most);
}

std::vector<AclLogEntry> AclLog::Entries(size_t most) const {
  MutexLock lock(mutex_);
  const size_t count = std::min(most, entries_.size());
  return {entries_.begin(), entries_.begin() + static_cast<ptrdiff_t>(count)};
}

void AclLog::Reset() {
  MutexLock lock(mutex_);
  entries_.clear();
}

uint64_t AclLog::Refused(std::string_view reason) const {
  return refused_[IndexOf(reason)].load(std::memory_order_relaxed);
}

}  // namespace metastore::server
