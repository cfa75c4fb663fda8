// Job: a thread for backup work, and its health. Each kind of work has its own, because any call
// on a network file system can hang, and that must delay nothing else.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/os/thread.h"
#include "base/status.h"

namespace metastore::backup {

// A job that neither sleeps nor reports progress for this long counts as failing.
inline constexpr int64_t kStallNs = 60'000'000'000;

class Job {
 public:
  // `name` is for the thread and the log.
  Job(const char* name, const Clock* clock) : name_(name), clock_(clock) {}

  // Main thread.
  void Start(std::function<void()> body);
  void Cancel();
  // False: the thread is still running, and nothing that it uses may be destroyed.
  bool Join(std::chrono::steady_clock::time_point deadline);

  // The job's thread. Sleep and Throttle fail once the job is cancelled.
  Status Sleep(int64_t ns);
  // Sleeps as needed to keep to that bandwidth; 0 means no limit.
  Status Throttle(uint64_t bytes, uint64_t bytes_per_second);
  void NoteProgress();
  // Records the result of an attempt, and logs it if it differs from the last one.
  void Report(const Status& status);

  // Why the job is failing, or empty. Any thread.
  std::string problem() const;

 private:
  const char* const name_;
  const Clock* const clock_;
  os::Thread thread_;
  int64_t next_transfer_ns_ = 0;  // the job's thread

  mutable Mutex mutex_;
  CondVar changed_;
  bool running_ GUARDED_BY(mutex_) = false;
  bool cancelled_ GUARDED_BY(mutex_) = false;
  int64_t stalled_at_ns_ GUARDED_BY(mutex_) = INT64_MAX;
  std::string error_ GUARDED_BY(mutex_);
};

}  // namespace metastore::backup
