// Strand: tasks that are done one at a time, in the order in which they came, by whichever thread
// has time for them (the word is Asio's). A strand has a thread of its own, which does what is long
// and what nobody else did. But to wake a thread takes two system calls, and on an idle machine
// tens of µs until it runs: more than many a task. So a thread that brings a brief task does it
// itself when nobody is at work (as in flat combining, Hendler et al., SPAA 2010).
//
// Like a Mailbox it is bounded by what its senders may have under way.
#pragma once

#include <atomic>
#include <functional>
#include <utility>
#include <vector>

#include "base/capability.h"
#include "base/check.h"
#include "base/mailbox.h"
#include "base/mutex.h"

namespace metastore {

template <class Task>
class Strand {
 public:
  // Held by the thread that is at work.
  Mutex at_work_;

  // `call` makes the strand's thread do what waits; without one that thread sleeps in Await.
  explicit Strand(std::function<void()> call = nullptr) : call_(std::move(call)) {}

  // --- any thread ------------------------------------------------------------------------------
  // The strand's thread will do it, unless another one comes first.
  void Put(Task task) {
    if (Add(std::move(task))) Call();
  }
  // Wakes nobody: the caller must go on with TryDo or CallIfWaiting. True: nothing else waited.
  bool Add(Task task) {
    MutexLock lock(mutex_);
    waiting_.push_back(std::move(task));
    CHECK_LT(waiting_.size(), kMaxMailboxValues);
    return count_.fetch_add(1) == 0;
  }
  // Does all that waits in this thread, if `is_brief` says yes to each and no other thread is at
  // work. If not, another thread does it; also once the strand is closed. True: something was done.
  template <class IsBrief, class Do>
  bool TryDo(const IsBrief& is_brief, const Do& work) {
    // Whoever is at work looks again for what waits after it has left, and who is about to enter
    // has not looked yet.
    if (empty() || enters_.load() || !at_work_.TryLock()) return false;
    const bool takes = TakeIfBrief(is_brief);
    if (takes) work(taken_);
    Leave();
    CallIfWaiting();
    return takes;
  }
  void CallIfWaiting() {
    if (!empty()) Call();
  }
  // This is a write, so that it is ordered with Add: either a thread that has left sees the new
  // task, or the thread that has added it sees that the other has left.
  bool empty() const { return count_.fetch_add(0) == 0; }

  // --- the strand's thread ---------------------------------------------------------------------
  // Until something waits. False: closed, and nothing is left.
  bool Await() {
    MutexLock lock(mutex_);
    while (waiting_.empty() && !closed_) called_.Wait(mutex_);
    return !waiting_.empty();
  }
  void Close() {
    MutexLock lock(mutex_);
    closed_ = true;
    called_.NotifyOne();
  }
  // Between them no other thread is at work. After Leave, look whether anything waits.
  void Enter() ACQUIRE(at_work_) {
    enters_.store(true);  // others would be faster again and again
    at_work_.Lock();
    enters_.store(false);
  }
  void Leave() RELEASE(at_work_) {
    taken_.clear();
    at_work_.Unlock();
  }
  // Everything that waits; good until Leave or the next call.
  std::vector<Task>& TakeAll() REQUIRES(at_work_) {
    taken_.clear();
    MutexLock lock(mutex_);
    std::swap(taken_, waiting_);
    count_.exchange(0);
    return taken_;
  }

 private:
  void Call() {
    if (call_) {
      call_();
    } else {
      called_.NotifyOne();
    }
  }
  template <class IsBrief>
  bool TakeIfBrief(const IsBrief& is_brief) REQUIRES(at_work_) {
    MutexLock lock(mutex_);
    if (waiting_.empty() || closed_) return false;
    for (const Task& task : waiting_) {
      if (!is_brief(task)) return false;
    }
    std::swap(taken_, waiting_);
    count_.exchange(0);
    return true;
  }

  const std::function<void()> call_;
  std::vector<Task> taken_ GUARDED_BY(at_work_);
  std::atomic<bool> enters_{false};
  mutable std::atomic<size_t> count_{0};  // of waiting_
  Mutex mutex_;
  CondVar called_;
  std::vector<Task> waiting_ GUARDED_BY(mutex_);
  bool closed_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore
