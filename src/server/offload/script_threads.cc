#include "server/offload/script_threads.h"

#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <utility>

namespace metastore::server {
namespace {

constexpr int kNiceness = 15;

}  // namespace

ScriptThreads::~ScriptThreads() {
  std::vector<std::thread> threads;
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    for (ReadJob* job : running_) job->Cancel();
    threads.swap(threads_);
    changed_.NotifyAll();
  }
  for (std::thread& thread : threads) thread.join();
}

std::shared_ptr<ReadJob> ScriptThreads::Start(std::shared_ptr<ReadJob> job) {
  const MutexLock lock(mutex_);
  waiting_.push_back(job);
  if (waiting_.size() + running_.size() > threads_.size() && threads_.size() < kMaxScriptThreads) {
    threads_.emplace_back([this] { Main(); });
  }
  changed_.NotifyOne();
  ReadJob* const pointer = job.get();
  return {pointer, [job = std::move(job)](ReadJob*) { job->Cancel(); }};
}

bool ScriptThreads::IsFull() {
  const MutexLock lock(mutex_);
  return waiting_.size() + running_.size() > kMaxScriptThreads;
}

std::shared_ptr<ReadJob> ScriptThreads::Next() {
  const MutexLock lock(mutex_);
  while (waiting_.empty() && !stopping_) changed_.Wait(mutex_);
  if (stopping_) return nullptr;
  std::shared_ptr<ReadJob> job = std::move(waiting_.front());
  waiting_.pop_front();
  running_.insert(job.get());
  return job;
}

void ScriptThreads::Main() {
  prctl(PR_SET_NAME, "script");
  setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), kNiceness);
  while (const std::shared_ptr<ReadJob> job = Next()) {
    job->Run();
    const MutexLock lock(mutex_);
    running_.erase(job.get());
  }
}

}  // namespace metastore::server
