// TaskPool: threads for work that must not hold up its caller, such as reads from a disk. A thread
// starts when a task finds none idle, and exits after kIdleTime without work. Any thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "base/os/thread.h"

namespace metastore {

class TaskPool {
 public:
  static constexpr std::chrono::seconds kIdleTime{10};
  static constexpr size_t kMaxQueuedTasks = 1024;

  // `name` is the threads' name in the system's tools.
  TaskPool(const char* name, size_t max_threads, int niceness = 0)
      : name_(name), max_threads_(max_threads), niceness_(niceness) {}
  // Waits for all tasks.
  ~TaskPool() { Join(); }
  TaskPool(const TaskPool&) = delete;
  TaskPool& operator=(const TaskPool&) = delete;

  // While all threads are busy, tasks wait in order. The caller limits their number.
  void Run(std::function<void()> task) { Add({std::move(task), {}}, SIZE_MAX); }
  // The same, but a task that still waits when `owner` has expired may be dropped. That bounds the
  // queue by the live owners, however long the threads are stuck.
  void Run(std::function<void()> task, std::weak_ptr<void> owner) {
    Add({std::move(task), std::move(owner)}, SIZE_MAX);
  }
  // False: kMaxQueuedTasks are waiting, no thread can be started, or the pool has stopped.
  bool Post(std::function<void()> task) { return Add({std::move(task), {}}, kMaxQueuedTasks); }
  // Waits for the running tasks. Queued and later ones never run.
  void Stop();
  // Whether tasks wait because all threads are busy.
  bool IsFull();

 private:
  struct Task {
    std::function<void()> run;
    std::optional<std::weak_ptr<void>> owner;
  };
  struct Worker {
    os::Thread thread;
    // Shared, because it is notified after the mutex is released, when the worker may be gone.
    const std::shared_ptr<CondVar> called = std::make_shared<CondVar>();
    bool is_called = false;
  };

  bool Add(Task task, size_t max_queued);
  void Join();
  void StartWorker() REQUIRES(mutex_);
  void Main(std::list<Worker>::iterator self);
  // False: the worker must exit.
  bool AwaitTask(Worker* worker) REQUIRES(mutex_);

  const char* const name_;
  const size_t max_threads_;
  const int niceness_;
  Mutex mutex_;
  std::deque<Task> tasks_ GUARDED_BY(mutex_);
  size_t purge_at_ GUARDED_BY(mutex_) = kMaxQueuedTasks;  // a size of `tasks_`
  std::list<Worker> workers_ GUARDED_BY(mutex_);
  // The last one is called first, so that surplus workers stay idle and exit.
  std::vector<Worker*> idle_ GUARDED_BY(mutex_);
  os::Thread exited_ GUARDED_BY(mutex_);  // each worker that exits joins the previous one
  CondVar all_exited_;
  size_t running_ GUARDED_BY(mutex_) = 0;
  bool stopping_ GUARDED_BY(mutex_) = false;
  bool refuses_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore
