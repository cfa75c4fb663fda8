// ScriptThreads: the threads that run ReadJobs. They are started on demand and have a low
// priority, so that endless scripts take only the processor time that others leave. Any thread.
#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <set>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "server/offload/read_job.h"

namespace metastore::server {

// Further jobs wait in order. Each client has at most one.
inline constexpr size_t kMaxScriptThreads = 16;

class ScriptThreads {
 public:
  ScriptThreads() = default;
  // Cancels the jobs and waits for them.
  ~ScriptThreads();
  ScriptThreads(const ScriptThreads&) = delete;
  ScriptThreads& operator=(const ScriptThreads&) = delete;

  // The job is cancelled when the last copy of the returned pointer is destroyed.
  std::shared_ptr<ReadJob> Start(std::shared_ptr<ReadJob> job);
  // Whether jobs wait because all threads are busy.
  bool IsFull();

 private:
  void Main();
  // Null: the threads are stopping.
  std::shared_ptr<ReadJob> Next();

  Mutex mutex_;
  CondVar changed_;
  // Jobs are shared with their clients, and either side may finish first.
  std::deque<std::shared_ptr<ReadJob>> waiting_ GUARDED_BY(mutex_);
  std::set<ReadJob*> running_ GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ GUARDED_BY(mutex_);
  bool stopping_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::server
