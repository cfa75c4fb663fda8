#include "server/node/user_accounts.h"

#include "commands/core/errors.h"

namespace metastore::server {

UserWork* UserAccounts::WorkOf(std::string_view user, const void* loop, const Settings& settings) {
  const MutexLock lock(mutex_);
  const bool is_counted = work_.contains(user) || work_.size() < kMaxCountedUsers ||
                          settings.rates_of_users.contains(user) ||
                          settings.connections_of_users.contains(user);
  return &work_[std::string(is_counted ? user : kOthers)][loop];
}

UserPace* UserAccounts::PaceOf(std::string_view user) {
  const MutexLock lock(mutex_);
  return &paces_[std::string(user)];
}

uint64_t UserAccounts::ActivityBeside(const UserWork& own, const void* loop) const {
  uint64_t sum = 0;
  Visit([&](const std::string& /*user*/, const WorkOfLoops& loops) {
    if (const auto here = loops.find(loop); here != loops.end() && &here->second == &own) return;
    for (const auto& [any, work] : loops) sum += work.reads + work.logged_bytes;
  });
  return sum;
}

void UserAccounts::Visit(
    const std::function<void(const std::string&, const WorkOfLoops&)>& visit) const {
  const MutexLock lock(mutex_);
  for (const auto& [user, loops] : work_) visit(user, loops);
}

Status UserAccounts::Connect(Session* session, const std::string& user, const Settings& settings) {
  if (session->account.connected_as == user || session->kind() != SessionKind::kResp ||
      session->closed()) {
    return Status::Ok();
  }
  Disconnect(session);
  const int64_t limit = LimitOf(settings.connections_of_users, user);
  const MutexLock lock(mutex_);
  if (limit != 0 && LimitOf(connections_, user) >= limit) {
    session->close_after_reply = true;
    return commands::errors::Custom(
        "ERR max number of clients reached for this user (user-max-connections)");
  }
  ++connections_[user];
  session->account.connected_as = user;
  return Status::Ok();
}

void UserAccounts::Disconnect(Session* session) {
  std::optional<std::string>& user = session->account.connected_as;
  if (!user) return;
  const MutexLock lock(mutex_);
  if (--connections_[*user] == 0) connections_.erase(*user);
  user.reset();
}

NamedLimits UserAccounts::connections() const {
  const MutexLock lock(mutex_);
  return connections_;
}

}  // namespace metastore::server
