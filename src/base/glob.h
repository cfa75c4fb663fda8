// Redis's glob patterns (KEYS, SCAN MATCH, PSUBSCRIBE, CONFIG GET): * ? [abc] [^a-z] \x.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

namespace metastore {

// Whether the whole text matches. As in Redis, an unterminated class ends with the pattern, and
// nothing but the empty pattern matches the empty text (not even "*"). Needs no memory and at most
// pattern × text steps, whatever the pattern.
bool GlobMatch(std::string_view pattern, std::string_view text, bool ignore_case = false);

// The work of this thread's GlobMatch calls so far: one for each character of a pattern that was
// compared, and four for each call. Differences are charged to scripts, so they must stay the same
// within a state-machine version.
uint64_t GlobWork();

// While one lives, this thread's GlobMatch calls a function after every kWork units of work. The
// function may throw, which ends a match that would take minutes.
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
