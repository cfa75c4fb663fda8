#include "base/read_turn.h"

#include <vector>

#include "base/mutex.h"

namespace metastore {
namespace {

constexpr std::chrono::milliseconds kTurnPollInterval{100};

struct TurnQueue {
  Mutex mutex;
  CondVar released;
  const ReadTurn* holder GUARDED_BY(mutex) = nullptr;
  std::chrono::steady_clock::time_point ends GUARDED_BY(mutex);
  std::vector<const ReadTurn*> queue GUARDED_BY(mutex);  // at most one for each thread
};
TurnQueue turns;

}  // namespace

ReadTurn::~ReadTurn() {
  all_kept_bytes_ -= kept_bytes_;
  if (!is_taken_) return;
  const MutexLock lock(turns.mutex);
  if (turns.holder == this) turns.holder = nullptr;
  turns.released.NotifyAll();
}

bool ReadTurn::Admit(bool may_pause) {
  is_refused_ = is_refused_ || !(is_taken_ || Take(/*waits=*/false) || on_busy_(may_pause));
  return !is_refused_;
}

bool ReadTurn::Await() { return Take(/*waits=*/true); }

bool ReadTurn::Take(bool waits) {
  const MutexLock lock(turns.mutex);
  turns.queue.push_back(this);
  while (!is_cancelled_) {
    const auto now = std::chrono::steady_clock::now();
    if (turns.queue.front() == this && (turns.holder == nullptr || now >= turns.ends)) {
      turns.holder = this;
      turns.ends = now + kMaxHeld;
      is_taken_ = true;
    }
    if (is_taken_ || !waits) break;
    turns.released.WaitUntil(turns.mutex, now + kTurnPollInterval);
  }
  std::erase(turns.queue, this);
  return is_taken_;
}

}  // namespace metastore
