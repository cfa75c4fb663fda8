#include "base/task_pool.h"

#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/memory.h"

namespace metastore {
namespace {

std::atomic<uint64_t> workers_of_all_pools = 0;

// `ulimit -v` and `ulimit -d` count each thread's whole stack.
bool HasAddressesForAWorker() {
  return !server::HasAddressLimit() ||
         workers_of_all_pools * os::kThreadStackBytes < server::MemoryLimit() / 4;
}

}  // namespace

void TaskPool::Stop() {
  std::deque<Task> dropped;
  {
    const MutexLock lock(mutex_);
    refuses_ = true;
    dropped.swap(tasks_);
  }
  Join();
}

bool TaskPool::IsFull() {
  const MutexLock lock(mutex_);
  return running_ + tasks_.size() > max_threads_;
}

void TaskPool::Join() {
  os::Thread last;
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    for (Worker* worker : idle_) worker->called->NotifyOne();
    while (!workers_.empty()) all_exited_.Wait(mutex_);
    last = std::move(exited_);
  }
  if (last.joinable()) last.Join();
}

bool TaskPool::Add(Task task, size_t max_queued) {
  std::shared_ptr<CondVar> called;
  {
    const MutexLock lock(mutex_);
    if (refuses_ || tasks_.size() >= max_queued) return false;
    if (tasks_.size() >= purge_at_) {
      std::erase_if(tasks_, [](const Task& old) { return old.owner && old.owner->expired(); });
      purge_at_ = tasks_.size() + kMaxQueuedTasks;
    }
    tasks_.push_back(std::move(task));
    if (idle_.empty()) {
      StartWorker();
      if (!workers_.empty()) return true;
      CHECK_MSG(max_queued != SIZE_MAX, "cannot start a thread");
      tasks_.pop_back();
      return false;
    }
    idle_.back()->is_called = true;
    called = idle_.back()->called;
    idle_.pop_back();
  }
  called->NotifyOne();
  return true;
}

void TaskPool::StartWorker() {
  if (workers_.size() >= max_threads_ || (!workers_.empty() && !HasAddressesForAWorker())) return;
  const auto worker = workers_.emplace(workers_.end());
  try {
    worker->thread = os::Thread([this, worker] { Main(worker); });
    ++workers_of_all_pools;
  } catch (const std::system_error&) {
    // The process may have no more threads, so the existing ones take the task.
    workers_.erase(worker);
  }
}

bool TaskPool::AwaitTask(Worker* worker) {
  const auto deadline = std::chrono::steady_clock::now() + kIdleTime;
  for (bool in_time = true; tasks_.empty();) {
    if (stopping_ || !in_time) return false;
    idle_.push_back(worker);
    in_time = worker->called->WaitUntil(mutex_, deadline);
    if (!std::exchange(worker->is_called, false)) std::erase(idle_, worker);
  }
  return true;
}

void TaskPool::Main(std::list<Worker>::iterator self) {
  os::NameThread(name_);
  if (niceness_ != 0) os::SetThreadNiceness(niceness_);
  mutex_.Lock();
  while (AwaitTask(&*self)) {
    std::function<void()> task = std::move(tasks_.front().run);
    tasks_.pop_front();
    ++running_;
    mutex_.Unlock();
    task();
    task = nullptr;
    mutex_.Lock();
    --running_;
  }
  os::Thread previous = std::exchange(exited_, std::move(self->thread));
  workers_.erase(self);
  --workers_of_all_pools;
  if (workers_.empty()) all_exited_.NotifyAll();
  mutex_.Unlock();
  if (previous.joinable()) previous.Join();
}

}  // namespace metastore
