// Relay: runs a loop on one of two threads. The loop may make a call that is normally brief but can
// hang, such as an fsync; if it does hang, the standby thread continues the loop. The call costs
// two atomic operations, where handing it to another thread would cost two wake-ups.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>

#include "base/mutex.h"
#include "base/os/thread.h"

namespace metastore {

// A call is taken for hung after one to two of these.
inline constexpr std::chrono::milliseconds kRelayInterval(100);

class Relay {
 public:
  // `loop` returns true when it has finished, and false at once after a Call that returned false.
  void Start(std::function<bool()> loop);
  // Waits for the end of the loop, and of a call that hangs.
  void Join();

  // Whether a Call that hangs would be relieved.
  bool has_standby() const { return has_standby_.load(std::memory_order_relaxed); }

  // `call` must not touch the loop's state. False: the other thread owns that state now.
  template <class Function>
  bool Call(const Function& call) {
    uint64_t mark = calls_.load(std::memory_order_relaxed) + 1;
    calls_.store(mark);
    if (dozes_.load()) Rouse();
    call();
    return calls_.compare_exchange_strong(mark, mark + 1);
  }
  // For a call that knows that it is about to block: the standby thread continues the loop at once.
  // It may be repeated.
  void HandOver();

 private:
  void Run(bool begins);
  void Rouse();
  // False: the loop has finished.
  bool StandBy();
  // Takes the loop away from the call that was in progress when calls_ was `seen`, if it still is.
  bool Interrupt(uint64_t seen);

  std::function<bool()> loop_;
  std::atomic<uint64_t> calls_{0};  // odd during a call
  std::atomic<bool> has_standby_{false};
  std::atomic<bool> dozes_{false};  // the standby has seen no calls, and waits for the next one
  Mutex mutex_;
  CondVar changed_;
  bool handed_over_ GUARDED_BY(mutex_) = false;  // and no thread has taken the loop yet
  bool finished_ GUARDED_BY(mutex_) = false;
  std::array<os::Thread, 2> threads_;
};

}  // namespace metastore
