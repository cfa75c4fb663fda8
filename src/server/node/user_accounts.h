// UserAccounts: each user's work, connections and pace on this node. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "base/status.h"
#include "config/settings.h"
#include "server/session/session.h"

namespace metastore::server {

class UserAccounts {
 public:
  // This bounds the series of the metrics. Later users without a limit are counted together, under
  // a name that no user can have.
  static constexpr size_t kMaxCountedUsers = 100;
  static constexpr std::string_view kOthers = "other users";

  using WorkOfLoops = std::map<const void*, UserWork>;

  // The results live as long as the object. `loop` is any address that is the caller's own.
  UserWork* WorkOf(std::string_view user, const void* loop, const Settings& settings);
  UserPace* PaceOf(std::string_view user);
  // Grows whenever another user reads or writes data.
  uint64_t ActivityBeside(const UserWork& own, const void* loop) const;
  void Visit(const std::function<void(const std::string&, const WorkOfLoops&)>& visit) const;

  // Counts a Redis client among the user's connections. Beyond the limit, it fails and has the
  // connection closed.
  Status Connect(Session* session, const std::string& user, const Settings& settings);
  void Disconnect(Session* session);
  NamedLimits connections() const;

 private:
  mutable Mutex mutex_;
  std::map<std::string, WorkOfLoops, std::less<>> work_ GUARDED_BY(mutex_);
  std::map<std::string, UserPace, std::less<>> paces_ GUARDED_BY(mutex_);
  NamedLimits connections_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
