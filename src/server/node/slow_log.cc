#include "server/node/slow_log.h"

#include <algorithm>
#include <utility>

#include "commands/core/command_table.h"
#include "server/node/monitors.h"
#include "server/session/session.h"

namespace metastore::server {

void SlowLog::SetLimits(int64_t slow_ns, size_t length) {
  slow_ns_.store(slow_ns, std::memory_order_relaxed);
  MutexLock lock(mutex_);
  length_ = length;
  if (entries_.size() > length) entries_.erase(entries_.begin() + length, entries_.end());
}

void SlowLog::AddUnlessSecret(const Session& session, const Command& command, commands::Args args,
                              int64_t ns) {
  const std::unique_ptr<commands::SlowCommand> shown = Redacted(command, args);
  if (shown == nullptr) return;
  shown->ns = ns;
  Add(session, std::move(*shown));
}

std::unique_ptr<commands::SlowCommand> SlowLog::Redacted(const Command& command,
                                                         commands::Args args) {
  if ((command.spec->flags & commands::kSkipSlowlog) != 0) return nullptr;
  std::vector<std::string_view> shown(args.begin(), args.end());
  for (size_t i = 0; i < shown.size(); ++i) {
    if (IsSecret(command, args, i)) shown[i] = kRedacted;
  }
  return std::make_unique<commands::SlowCommand>(0, shown);
}

void SlowLog::Add(const Session& session, commands::SlowCommand command) {
  // Libraries cannot read an entry with a further element, and a client's name has no spaces.
  std::string name = session.identity.name;
  if (const auto& user = session.login.user; user && user->name() != commands::kDefaultUser)
    name += (name.empty() ? "user=" : " user=") + user->name();
  MutexLock lock(mutex_);
  entries_.push_front({next_id_++, clock_->WallMs() / 1000, std::move(command),
                       session.identity.peer_address, std::move(name)});
  if (entries_.size() > length_) entries_.pop_back();
}

std::vector<SlowLog::Entry> SlowLog::Latest(size_t most) const {
  MutexLock lock(mutex_);
  return {entries_.begin(), entries_.begin() + std::min(most, entries_.size())};
}

size_t SlowLog::size() const {
  MutexLock lock(mutex_);
  return entries_.size();
}

void SlowLog::Clear() {
  MutexLock lock(mutex_);
  entries_.clear();
}

}  // namespace metastore::server
