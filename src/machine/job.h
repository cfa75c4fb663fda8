// Job: one kind of background work, as the Scheduler sees it. Every node measures its own backlog,
// but only the leader plans steps that go through the log. A job has one step in flight at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "engine/core/view.h"
#include "engine/engine.h"
#include "machine/batch.h"
#include "raft/types.h"

namespace metastore::replica::jobs {

// What the node knows at the start of a round.
struct Conditions {
  int64_t now_ns = 0;           // monotonic
  int64_t expiry_clock_ms = 0;  // what the next entry's time will be at least
  int64_t logged_ms = 0;        // the time of an entry that is already visible
  raft::Index applied = 0;
  bool may_propose = false;  // this node leads, and no CLIENT PAUSE is in force
  bool active_expire = true;
  bool own_disk_nearly_full = false;
  bool cluster_disk_nearly_full = false;
  uint64_t disk_reads = 0;  // that applying entries has needed so far
};

struct Round {
  const Conditions& node;
  const engine::View& view;
};

struct Backlog {
  uint64_t size = 0;
  // Any number that changes when a part of the work gets done.
  uint64_t progress = 0;
  // An option or the state of the node keeps the job from working.
  bool suspended = false;
};

// Either log items or work on this node. Neither: there is nothing to do now.
struct Step {
  BatchBuilder items;
  std::function<void()> local_work;  // may block; runs on another thread
};

struct JobTraits {
  std::string_view name;  // in INFO and the metrics
  // The part of the backlog that one share of a step removes, roughly.
  uint64_t unit = 1;
  // False: steps have a fixed size, and the backlog does not slow writers.
  bool scales = true;
  bool is_local = false;
  // The pause after a step that leaves less than a unit, so that small work shares log entries.
  int64_t rest_ns = 5'000'000;
};

class Job {
 public:
  explicit Job(const JobTraits& traits) : traits_(traits) {}
  virtual ~Job() = default;

  const JobTraits& traits() const { return traits_; }
  virtual Backlog Measure(const Round& round) = 0;
  // Follows Measure in the same round, for a local job even without a backlog. `shares` is at
  // least 1. `stuck` says that the previous attempt made no progress.
  virtual Step Plan(const Round& round, uint64_t shares, bool stuck) = 0;
  // Whether the job should not wait for its next regular measurement. Must be cheap.
  virtual bool IsUrgent() const { return false; }

 private:
  const JobTraits traits_;
};

using Jobs = std::vector<std::unique_ptr<Job>>;

struct JobOptions {
  engine::Engine* engine = nullptr;
  const engine::Interest* interest = nullptr;  // null on a node without clients
  bool follows_commits = true;                 // false: jobs find changes only by scanning
  uint64_t seed = 0;
  uint64_t keys_per_share = 1000;
  // Expiry searches start over this often. That finds rows that were written with a time that had
  // already passed, such as that of a renamed hash with expired fields.
  int64_t rewind_interval_ns = 60'000'000'000;
};

}  // namespace metastore::replica::jobs
