// SlowLog: which commands of this node's clients took longest, for SLOWLOG. Any thread; a command
// that was quick pays a load for it.
//
// The logs of large requests and replies (COMMANDLOG) use this class with bytes in place of time.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "commands/core/slow_command.h"

namespace metastore::server {

struct Command;
class Session;

class SlowLog {
 public:
  struct Entry {
    uint64_t id;
    int64_t unix_s;
    commands::SlowCommand command;
    std::string client_address;
    std::string client_name;
  };

  explicit SlowLog(const Clock* clock) : clock_(clock) {}

  // Commands that take `slow_ns` are kept, the last `length` of them.
  void SetLimits(int64_t slow_ns, size_t length);

  // The session's loop: its command has run so long.
  void Took(const Session& session, const Command& command, commands::Args args, int64_t ns) {
    if (ns >= slow_ns_.load(std::memory_order_relaxed)) AddUnlessSecret(session, command, args, ns);
  }
  // The command as an entry shows it, for a time that is known later. Null: it is never logged.
  static std::unique_ptr<commands::SlowCommand> Redacted(const Command& command,
                                                         commands::Args args);
  int64_t threshold() const { return slow_ns_.load(std::memory_order_relaxed); }
  void Add(const Session& session, commands::SlowCommand command);

  // The last ones first.
  std::vector<Entry> Latest(size_t most) const;
  size_t size() const;
  void Clear();

 private:
  void AddUnlessSecret(const Session& session, const Command& command, commands::Args args,
                       int64_t ns);

  const Clock* const clock_;
  std::atomic<int64_t> slow_ns_{INT64_MAX};
  mutable Mutex mutex_;
  std::deque<Entry> entries_ GUARDED_BY(mutex_);  // the last one in front
  size_t length_ GUARDED_BY(mutex_) = 0;
  uint64_t next_id_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
