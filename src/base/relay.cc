#include "base/relay.h"

#include <utility>

#include "base/check.h"

namespace metastore {

void Relay::Start(std::function<bool()> loop) {
  CHECK(loop_ == nullptr);
  loop_ = std::move(loop);
  threads_[0] = std::thread([this] { Run(/*begins=*/true); });
  threads_[1] = std::thread([this] { Run(/*begins=*/false); });
}

void Relay::Join() {
  for (std::thread& thread : threads_) {
    if (thread.joinable()) thread.join();
  }
}

void Relay::Run(bool begins) {
  if (!begins && !StandBy()) return;
  while (!loop_()) {
    if (!StandBy()) return;
  }
  MutexLock lock(mutex_);
  finished_ = true;
  finished_changed_.NotifyAll();
}

bool Relay::StandBy() {
  MutexLock lock(mutex_);
  has_standby_.store(true);
  while (!finished_) {
    uint64_t seen = calls_.load();
    finished_changed_.WaitUntil(mutex_, std::chrono::steady_clock::now() + kRelayInterval);
    if (seen % 2 == 1 && calls_.compare_exchange_strong(seen, seen + 1)) {
      has_standby_.store(false);
      return true;
    }
  }
  return false;
}

}  // namespace metastore
