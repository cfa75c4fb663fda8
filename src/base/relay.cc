#include "base/relay.h"

#include <utility>

#include "base/check.h"

namespace metastore {

void Relay::Start(std::function<bool()> loop) {
  CHECK(loop_ == nullptr);
  loop_ = std::move(loop);
  threads_[0] = os::Thread([this] { Run(/*begins=*/true); });
  threads_[1] = os::Thread([this] { Run(/*begins=*/false); });
}

void Relay::Join() {
  for (os::Thread& thread : threads_) {
    if (thread.joinable()) thread.Join();
  }
}

void Relay::Run(bool begins) {
  if (!begins && !StandBy()) return;
  while (!loop_()) {
    if (!StandBy()) return;
  }
  MutexLock lock(mutex_);
  finished_ = true;
  changed_.NotifyAll();
}

void Relay::HandOver() {
  if (!Interrupt(calls_.load())) return;
  MutexLock lock(mutex_);
  handed_over_ = true;
  changed_.NotifyAll();
}

void Relay::Rouse() {
  MutexLock lock(mutex_);
  dozes_.store(false);
  changed_.NotifyAll();
}

bool Relay::Interrupt(uint64_t seen) {
  return seen % 2 == 1 && calls_.compare_exchange_strong(seen, seen + 1);
}

// After a hand-over both threads may be here, and either takes the loop.
bool Relay::StandBy() {
  MutexLock lock(mutex_);
  while (!finished_) {
    has_standby_.store(true);
    const uint64_t seen = calls_.load();
    const auto deadline = std::chrono::steady_clock::now() + kRelayInterval;
    const bool timed_out = !handed_over_ && !changed_.WaitUntil(mutex_, deadline);
    if (std::exchange(handed_over_, false) || (timed_out && Interrupt(seen))) {
      has_standby_.store(false);
      return true;
    }
    // Either this sees the next call, or that call sees the flag.
    dozes_.store(true);
    if (timed_out && calls_.load() == seen && !finished_) changed_.Wait(mutex_);
    dozes_.store(false);
  }
  return false;
}

}  // namespace metastore
