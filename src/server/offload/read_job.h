// ReadJob: a read, or a transaction of reads, that starts again on another thread because it would
// have waited for the disk or its script took too long. It copies all that it needs, so its client
// may leave at any time.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "acl/user.h"
#include "base/clock.h"
#include "base/read_turn.h"
#include "commands/run/route.h"
#include "commands/scripting.h"
#include "config/settings.h"
#include "engine/core/events.h"
#include "engine/core/view.h"
#include "engine/reads/dry_runner.h"
#include "replica/replica.h"
#include "replica/scripts/read_scripts.h"
#include "server/offload/disk_task.h"

namespace metastore::server {

// A reply up to here is made like any other, in place. It is made anew by a stream when it turns
// out to be longer, so that no small reply pays for what large ones need.
inline constexpr size_t kShortReplyBytes = 256 << 10;

// What reads that ran on one View have produced.
struct ReadResults {
  bool holds = true;         // false: a watched key has changed, and nothing has run
  bool over_budget = false;  // a read of the transaction has exceeded command-memory
  std::string replies;
  std::vector<replica::BatchReply::End> ends;
  bool met_overdue = false;  // see View::TakeMetOverdue
  std::vector<commands::CallStats> calls;
  std::shared_ptr<const engine::CommitEvents> events;
  // Only from a job, so that the I/O thread need not look the keys up again.
  std::shared_ptr<const engine::CommitEvents> misses;  // keymiss notifications
  std::vector<replica::WatchedKey> watched;            // by WATCH
  types::LookupCounts lookups;
  Status refusal;  // the error of a single read
};

inline bool NotifiesMisses(const Settings& settings) {
  return (settings.notify_classes & engine::kNotifyKeyMiss) != 0;
}

// Reads in advance what the I/O thread looks up once the command can no longer start again: the
// keys of WATCH and of keymiss notifications. That also reveals an overdue key, which would expire
// under a watch and abort the transaction.
void ReadForEffects(const engine::View& view, int db, const commands::CommandSpec& spec,
                    commands::Args args, const Settings& settings);

class ReadJob {
 public:
  struct Read {
    const commands::CommandSpec* spec = nullptr;
    int db = 0;
    std::vector<std::string> args;
  };
  struct SlowScript {
    std::string name;
    bool is_function = false;
  };
  struct Input {
    bool is_transaction = false;
    bool only_loads = false;  // the data is brought into the caches, and the results are dropped
    bool is_last = false;     // exceeding command-memory is an error, and no reason to start again
    bool has_missed = false;  // an attempt has found that it needs the disk
    bool awaits_memory = false;  // otherwise it gives up if it lacks memory, unless it is a script
    std::shared_ptr<const engine::View> view;  // a deferred read keeps its own
    std::vector<Read> reads;
    std::vector<replica::WatchedKey> watched;
    int protocol = 2;
    uint64_t seed = 0;
    commands::Route::Touch touch = commands::Route::Touch::kAll;
    std::shared_ptr<const commands::User> user;  // null: anything is allowed
    std::shared_ptr<const Settings> settings;
    commands::Scripting::Finder find_command;
    std::optional<SlowScript> slow_script;
    engine::DryRunner* dry_runner = nullptr;
  };

  // The pointers outlive the object.
  ReadJob(Input input, replica::Replica* replica, const Clock* clock);

  // The owning loop starts Run with it.
  DiskTask task;
  // The jobs that load the data of the client's later reads, and have not ended.
  std::atomic<size_t> loads = 0;
  bool done() const { return !task.running() && loads == 0; }

  // Once, on the job's thread.
  void Run();

  // Any thread.
  bool runs_script() const { return runs_script_; }
  bool is_cold() const { return !input_.slow_script; }
  void Cancel() {
    if (watch_) watch_->Cancel();
    turn_.Cancel();
  }
  // After Run. Without results, the I/O thread must stream the reply or run the read again.
  bool needs_stream() const { return found_large_ && !input_.only_loads; }
  bool lacked_memory() const { return turn_.is_refused(); }
  bool waited() const { return waited_; }  // for the disk
  int64_t ran_ns() const { return ran_ns_; }
  std::optional<ReadResults> TakeResults() { return std::move(results_); }

 private:
  class Prefetcher;

  bool WatchesHold() const;
  void RunReads();
  // False: the reply is unusable.
  bool RunRead(const Read& read, const commands::Route& route, std::string* out);

  Input input_;
  replica::Replica* const replica_;
  const Clock* const clock_;
  const bool runs_script_;
  std::optional<replica::ReadScripts::Watch> watch_;
  ReadTurn turn_{[this](bool) { return (input_.awaits_memory || runs_script_) && turn_.Await(); }};
  std::optional<ReadResults> results_;
  bool found_large_ = false;
  bool waited_ = false;
  int64_t ran_ns_ = 0;
};

}  // namespace metastore::server
