#include "features/backup/node/job.h"

#include <algorithm>
#include <utility>

#include "base/log.h"

namespace metastore::backup {

void Job::Start(std::function<void()> body) {
  MutexLock lock(mutex_);
  running_ = true;
  thread_ = os::Thread([this, body = std::move(body)] {
    os::NameThread(name_);
    NoteProgress();
    body();
    MutexLock done(mutex_);
    running_ = false;
    changed_.NotifyAll();
  });
}

void Job::Cancel() {
  MutexLock lock(mutex_);
  cancelled_ = true;
  changed_.NotifyAll();
}

bool Job::Join(std::chrono::steady_clock::time_point deadline) {
  {
    MutexLock lock(mutex_);
    while (running_ && changed_.WaitUntil(mutex_, deadline)) {
    }
    if (running_) return false;
  }
  if (thread_.joinable()) thread_.Join();
  return true;
}

Status Job::Sleep(int64_t ns) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::nanoseconds(ns);
  MutexLock lock(mutex_);
  stalled_at_ns_ = clock_->BootNs() + ns + kStallNs;
  while (ns > 0 && !cancelled_ && changed_.WaitUntil(mutex_, deadline)) {
  }
  return cancelled_ ? Status(Code::kUnavailable, "the node is shutting down") : Status::Ok();
}

Status Job::Throttle(uint64_t bytes, uint64_t bytes_per_second) {
  if (bytes_per_second == 0) return Sleep(0);
  const int64_t now_ns = clock_->BootNs();
  const int64_t start_ns = std::max(now_ns, next_transfer_ns_);
  next_transfer_ns_ = start_ns + static_cast<int64_t>(bytes * 1'000'000'000 / bytes_per_second);
  return Sleep(start_ns - now_ns);
}

void Job::NoteProgress() {
  MutexLock lock(mutex_);
  stalled_at_ns_ = clock_->BootNs() + kStallNs;
}

void Job::Report(const Status& status) {
  const std::string error =
      status.ok() || !status.message().empty() ? status.message() : status.ToString();
  {
    MutexLock lock(mutex_);
    if (std::exchange(error_, error) == error) return;
  }
  if (status.ok()) {
    log::info("the {} works again", name_);
  } else {
    log::error("the {} failed: {}", name_, error);
  }
}

std::string Job::problem() const {
  MutexLock lock(mutex_);
  if (clock_->BootNs() < stalled_at_ns_) return error_;
  return "no progress for a minute; check the volume of backup-dir";
}

}  // namespace metastore::backup
