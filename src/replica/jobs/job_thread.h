// JobThread: gives the scheduler of background work (jobs/scheduler.h) a thread and a clock. Its
// searches may wait for the disk, so they run beside apply.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "base/mailbox.h"
#include "base/os/thread.h"
#include "replica/jobs/scheduler.h"

namespace metastore::replica {

struct JobThreadOptions {
  // Called before each round. What has been answered should be visible when it returns.
  std::function<jobs::Conditions()> conditions;
  std::function<bool()> is_idle = [] { return false; };  // see Intake
  // Both call `done` exactly once, on any thread, whatever the outcome.
  std::function<void(BatchBuilder items, std::function<void()> done)> propose;
  std::function<void(std::function<void()> work, std::function<void()> done)> run_locally;
};

class JobThread {
 public:
  JobThread(JobThreadOptions options, const engine::Engine* engine,
            std::vector<std::unique_ptr<jobs::Job>> jobs);

  // Main thread. Steps may still end after Stop.
  void Start();
  void Stop();

  // Any thread.
  void Wake() { ended_.Put(std::nullopt); }
  const jobs::Board& board() const { return scheduler_.board(); }

 private:
  void Main();
  void StartStep(size_t job, jobs::Step step);

  const JobThreadOptions options_;
  jobs::Scheduler scheduler_;
  Mailbox<std::optional<size_t>> ended_;  // the jobs whose steps have ended
  std::atomic<bool> stopping_{false};
  os::Thread thread_;
};

}  // namespace metastore::replica
