// AuditLog: writes to the process's log who has been refused, and who has changed what. Each kind
// of event has a budget of its own, so that a flood of one cannot hide another. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "commands/core/command_table.h"

namespace metastore::server {

class Session;  // server/session/session.h

class AuditLog {
 public:
  // Lines of one kind that may come at once. One more is allowed each second.
  static constexpr int64_t kBurst = 1000;

  struct Actor {
    static Actor Of(const Session& session);
    std::string_view user;
    std::string_view address;
  };

  // Whether Ran may have something to say about it.
  static bool Watches(const Command& command) {
    return command.spec->Has(commands::Trait::kAudited) || command.spec->inner_at != 0;
  }
  void Ran(Actor actor, int db, const Command& command, commands::Args args);
  // `reason` is "command", "key" or "channel".
  void Denied(Actor actor, std::string_view reason, std::string_view object);
  // A name that no user has may be a misplaced password, so it is left out.
  void FailedLogin(Actor actor, bool user_exists);
  // `kind` must not come from a client.
  void Write(std::string_view kind, Actor actor, std::string_view event);

  void EverySecond();

 private:
  struct Budget {
    int64_t left = kBurst;
    uint64_t omitted = 0;
  };

  Mutex mutex_;
  std::map<std::string, Budget, std::less<>> budgets_ GUARDED_BY(mutex_);
  uint64_t seconds_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
