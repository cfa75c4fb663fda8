// GlobPoll: while one lives, this thread's GlobMatch calls a function after every kWork units of
// work. The function may throw, which ends a match that would take minutes.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

namespace metastore {

class GlobPoll {
 public:
  // Scripts count the calls, so this is a constant of the state machine.
  static constexpr uint64_t kWork = 1 << 20;

  explicit GlobPoll(std::function<void()> poll)
      : poll_(std::move(poll)), outer_(std::exchange(current_, this)) {}
  ~GlobPoll() { current_ = outer_; }
  GlobPoll(const GlobPoll&) = delete;
  GlobPoll& operator=(const GlobPoll&) = delete;

  static void Add(uint64_t work) {
    if (current_ == nullptr || (current_->work_ += work) < kWork) return;
    current_->work_ = 0;
    current_->poll_();
  }

 private:
  static inline thread_local GlobPoll* current_ = nullptr;

  const std::function<void()> poll_;
  GlobPoll* const outer_;
  uint64_t work_ = 0;
};

}  // namespace metastore
