// The limits of JSON documents and paths, and the meter of a command's work. All numbers here are
// constants of the state machine.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/status.h"
#include "base/unwind.h"
#include "base/work_watch.h"
#include "engine/core/view.h"
#include "features/json/rules.h"

namespace metastore::commands {
class ReadContext;
class WriteContext;
}  // namespace metastore::commands

namespace metastore::json {

// Of a document's canonical text.
inline constexpr uint64_t kMaxDocumentBytes = uint64_t{64} << 20;
// White space and escapes make a text longer than its canonical form.
inline constexpr size_t kMaxInputBytes = 2 * kMaxDocumentBytes;
// Of the text in one reply, which can repeat parts of a document.
inline constexpr uint64_t kMaxReplyBytes = uint64_t{256} << 20;
// Arrays and objects within each other.
inline constexpr size_t kMaxDepth = 127;
inline constexpr size_t kMaxPathBytes = 64 << 10;
// Filters, parentheses and negations within each other.
inline constexpr size_t kMaxFilterDepth = 16;
inline constexpr size_t kMaxPatternsPerPath = 16;
// The matches that one write may change.
inline constexpr size_t kMaxWrittenMatches = 1'000'000;
inline constexpr uint64_t kMaxSteps = 150'000'000;

inline Status Error(std::string line) { return {Code::kReply, std::move(line)}; }
inline Status TooDeep() { return Error("ERR recursion limit exceeded"); }
// For a limit that Redis does not have; see commands::errors::Limit.
inline Status Limit(std::string line) { return {Code::kLimit, std::move(line)}; }
inline Status TooLarge() { return Limit("ERR the JSON document would exceed the limit of 64 MB"); }

// Any access to a document can reach a limit, so these are thrown.
using unwind::LimitReached;

template <class Function>
auto WithinLimits(Function function) -> decltype(function()) {
  try {
    return function();
  } catch (LimitReached& reached) {
    return std::move(reached.error);
  }
}

// Counts steps of about 10 ns, and finally charges them to the script that is running, if any.
class Work {
 public:
  static constexpr uint64_t kBytesPerStep = 8;
  static constexpr uint64_t kValueSteps = 2;
  static constexpr uint64_t kSortSteps = 12;  // per element
  // For reading and printing a double, or decoding a string's escapes.
  static constexpr uint64_t kConversionSteps = 16;
  static constexpr uint64_t kMatchSteps = 8;
  static constexpr uint64_t kRowReadSteps = 48;
  static constexpr uint64_t kRowWriteSteps = 128;
  // For a row that is inserted together with its neighbours.
  static constexpr uint64_t kBatchedRowSteps = 7;

  // For a JSON command, which follows the cluster's rule set.
  explicit Work(commands::ReadContext& ctx);
  explicit Work(commands::WriteContext& ctx);
  // The view may be null. The rules are those of state machine 10 until set_rules.
  explicit Work(const engine::View* view, uint64_t max_steps = kMaxSteps)
      : view_(view), max_steps_(max_steps) {}
  ~Work() {
    if (view_ != nullptr) view_->CountSteps(steps_);
  }
  Work(const Work&) = delete;
  Work& operator=(const Work&) = delete;

  const engine::View* view() const { return view_; }
  uint64_t steps() const { return steps_; }
  // For a read, the first call reads records, so ask only where the rules differ.
  const Rules& rules();
  // Like rules(), for a case that some sources of an import decide in an unknown way. It throws
  // then.
  const Rules& KnownRules(bool Rules::*is_unknown = &Rules::has_unknown_edges);
  void set_rules(const Rules& rules) { rules_ = &rules; }

  void Charge(uint64_t steps, uint64_t bytes = 0) {
    steps_ += steps + bytes / kBytesPerStep;
    if (steps_ > next_check_) [[unlikely]] {
      Check();
    }
  }

 private:
  static constexpr uint64_t kStepsPerCheck = 4096;

  [[gnu::noinline]] void Check() {
    if (steps_ > max_steps_) Refuse();
    next_check_ = std::min(max_steps_, steps_ + kStepsPerCheck);
    WorkWatch::Add(steps_ - std::exchange(weighed_, steps_));
  }
  [[noreturn, gnu::noinline]] void Refuse() const {
    throw LimitReached{
        Limit("ERR the JSON command exceeds the limit of " + std::to_string(max_steps_) +
              " steps and had no effect. Use a more specific path or a smaller value")};
  }

  static constexpr Rules kFirstRules = {};

  const engine::View* const view_;
  const Rules* rules_ = &kFirstRules;  // null until a read needs them
  const uint64_t max_steps_;
  uint64_t steps_ = 0;
  uint64_t weighed_ = 0;
  uint64_t next_check_ = std::min(max_steps_, kStepsPerCheck);
};

}  // namespace metastore::json
