#include "base/task_pool.h"

#include <sys/prctl.h>

#include <system_error>
#include <utility>

#include "base/check.h"

namespace metastore {

TaskPool::~TaskPool() {
  std::thread last;
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    for (Worker* worker : idle_) worker->called->NotifyOne();
    while (!workers_.empty()) all_exited_.Wait(mutex_);
    last = std::move(exited_);
  }
  if (last.joinable()) last.join();
}

void TaskPool::Run(std::function<void()> task) {
  std::shared_ptr<CondVar> called;
  {
    const MutexLock lock(mutex_);
    tasks_.push_back(std::move(task));
    if (idle_.empty()) return StartWorker();
    idle_.back()->is_called = true;
    called = idle_.back()->called;
    idle_.pop_back();
  }
  called->NotifyOne();
}

void TaskPool::StartWorker() {
  if (workers_.size() >= max_threads_) return;
  const auto worker = workers_.emplace(workers_.end());
  try {
    worker->thread = std::thread([this, worker] { Main(worker); });
  } catch (const std::system_error& error) {
    // The process may have no more threads, so the existing ones take the task.
    workers_.erase(worker);
    CHECK_MSG(!workers_.empty(), std::string("cannot start a thread: ") + error.what());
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
  prctl(PR_SET_NAME, name_);
  mutex_.Lock();
  while (AwaitTask(&*self)) {
    std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    mutex_.Unlock();
    task();
    task = nullptr;
    mutex_.Lock();
  }
  std::thread previous = std::exchange(exited_, std::move(self->thread));
  workers_.erase(self);
  if (workers_.empty()) all_exited_.NotifyAll();
  mutex_.Unlock();
  if (previous.joinable()) previous.join();
}

}  // namespace metastore
