// ScriptJob: a read-only script, or a transaction of reads that contains one, which took too long
// on its I/O thread and runs again on a thread of its own. It copies all that it needs, so its
// client may leave at any time.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "acl/user.h"
#include "base/clock.h"
#include "commands/scripting.h"
#include "config/limits.h"
#include "engine/core/events.h"
#include "engine/core/view.h"
#include "replica/replica.h"
#include "replica/scripts/read_scripts.h"

namespace metastore::server {

// What reads that ran on one View have produced.
struct ReadResults {
  bool holds = true;  // false: a watched key has changed, and nothing has run
  std::string replies;
  std::vector<replica::BatchReply::End> ends;
  bool met_overdue = false;  // see View::TakeMetOverdue
  std::vector<commands::CallStats> calls;
  std::shared_ptr<const engine::CommitEvents> events;
};

class ScriptJob {
 public:
  struct Read {
    const commands::CommandSpec* spec = nullptr;
    int db = 0;
    std::vector<std::string> args;
  };
  struct Input {
    std::unique_ptr<const engine::View> view;
    std::vector<Read> reads;
    bool holds = true;
    int protocol = 2;
    uint64_t seed = 0;
    bool counts_uses = true;
    std::shared_ptr<const commands::User> user;  // null: anything is allowed
    Limits limits;
    std::vector<std::string> sources;  // of scripts that only the I/O thread knows
    commands::Scripting::Finder find_command;
    std::string name;  // of the script that was too slow
    bool is_function = false;
    std::function<void()> on_done;  // any thread
  };

  // The replica supervises scripts. The pointers outlive the object.
  ScriptJob(Input input, replica::Replica* replica, const Clock* clock);

  // Once, on the job's thread.
  void Run();

  // Any thread.
  void Cancel() { watch_.Cancel(); }
  bool done() const { return done_.load(std::memory_order_acquire); }
  // Once it is done.
  ReadResults TakeResults() { return std::move(results_); }

 private:
  void RunReads();

  Input input_;
  replica::Replica* const replica_;
  const Clock* const clock_;
  replica::ReadScripts::Watch watch_;
  ReadResults results_;
  std::atomic<bool> done_{false};
};

}  // namespace metastore::server
