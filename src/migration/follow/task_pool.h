// Runs blocking tasks in order of arrival on threads that start on demand. Any thread.
#pragma once

#include <sys/prctl.h>

#include <deque>
#include <functional>
#include <thread>
#include <utility>
#include <vector>

#include "base/mutex.h"

namespace metastore::follow {

class TaskPool {
 public:
  static constexpr size_t kMaxQueuedTasks = 1024;

  TaskPool(const char* thread_name, size_t max_threads)
      : thread_name_(thread_name), max_threads_(max_threads) {}
  ~TaskPool() { Stop(); }
  TaskPool(const TaskPool&) = delete;
  TaskPool& operator=(const TaskPool&) = delete;

  // Returns false if the queue is full or the pool has stopped.
  bool Post(std::function<void()> task) {
    const MutexLock lock(mutex_);
    if (stopped_ || tasks_.size() >= kMaxQueuedTasks) return false;
    tasks_.push_back(std::move(task));
    if (tasks_.size() > idle_threads_ && threads_.size() < max_threads_) {
      threads_.emplace_back([this] {
        prctl(PR_SET_NAME, thread_name_);
        while (const std::function<void()> next = Take()) next();
      });
    }
    changed_.NotifyOne();
    return true;
  }

  // Waits for the running tasks. Queued tasks never run.
  void Stop() {
    std::vector<std::thread> threads;
    {
      const MutexLock lock(mutex_);
      stopped_ = true;
      threads.swap(threads_);
    }
    changed_.NotifyAll();
    for (std::thread& thread : threads) thread.join();
  }

 private:
  std::function<void()> Take() {
    const MutexLock lock(mutex_);
    ++idle_threads_;
    while (!stopped_ && tasks_.empty()) changed_.Wait(mutex_);
    --idle_threads_;
    if (stopped_) return nullptr;
    std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    return task;
  }

  const char* const thread_name_;
  const size_t max_threads_;
  Mutex mutex_;
  CondVar changed_;
  std::deque<std::function<void()>> tasks_ GUARDED_BY(mutex_);
  std::vector<std::thread> threads_ GUARDED_BY(mutex_);
  size_t idle_threads_ GUARDED_BY(mutex_) = 0;
  bool stopped_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::follow
