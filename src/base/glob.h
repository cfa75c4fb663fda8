// Redis's glob patterns (KEYS, SCAN MATCH, PSUBSCRIBE, CONFIG GET): * ? [abc] [^a-z] \x.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "base/running.h"

namespace metastore {

// Whether the whole text matches. As in Redis, an unterminated class ends with the pattern, and
// nothing but the empty pattern matches the empty text (not even "*"). Needs no memory and at most
// pattern × text steps, whatever the pattern.
bool GlobMatch(std::string_view pattern, std::string_view text, bool ignore_case = false);

// The work of this thread's GlobMatch calls so far: one for each character of a pattern that was
// compared, and four for each call. Differences are charged to scripts, so they must stay the same
// within a state-machine version.
inline uint64_t GlobWork() { return this_run.glob_work; }

// While one lives, this thread's GlobMatch calls a function after every kWork units of work. The
// function may throw, which ends a match that would take minutes.
class GlobPoll {
 public:
  // Scripts count the calls, so this is a constant of the state machine.
  static constexpr uint64_t kWork = 1 << 20;

  explicit GlobPoll(std::function<void()> poll) : poll_(std::move(poll)) {}

  static void Add(uint64_t work) {
    if (this_run.glob_poll == nullptr || (this_run.glob_poll->work_ += work) < kWork) return;
    this_run.glob_poll->work_ = 0;
    this_run.glob_poll->poll_();
  }

 private:
  const std::function<void()> poll_;
  const RunningScope<&Running::glob_poll> scope_{this};
  uint64_t work_ = 0;
};

}  // namespace metastore
