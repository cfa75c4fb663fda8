// TimeLimit: bounds all the calls that this thread makes to servers during its scope, however many
// there are. Once the time has passed, they fail with kIoError and send nothing.
#pragma once

#include <chrono>
#include <utility>

namespace metastore::client {

class TimeLimit {
 public:
  // `option` names the setting that the limit comes from, for error messages.
  TimeLimit(std::chrono::steady_clock::time_point end, const char* option)
      : end_(end), option_(option), outer_(std::exchange(current_, this)) {}
  ~TimeLimit() { current_ = outer_; }
  TimeLimit(const TimeLimit&) = delete;
  TimeLimit& operator=(const TimeLimit&) = delete;

  // The option of the innermost limit if that has passed, and otherwise null.
  static const char* Exceeded() {
    if (current_ == nullptr || std::chrono::steady_clock::now() < current_->end_) return nullptr;
    return current_->option_;
  }

 private:
  static inline thread_local const TimeLimit* current_ = nullptr;
  const std::chrono::steady_clock::time_point end_;
  const char* const option_;
  const TimeLimit* const outer_;
};

}  // namespace metastore::client
