// Reads that follow their connection's unanswered writes into the log, so that they share a commit.
//
// Only the client's node runs such a read. Apply answers it if that takes only a moment. Otherwise
// it *defers* the read: the I/O thread gets a View of the state at the read's place, and runs the
// read on that like any other, so no reply or script can hold up apply.
//
// A read that apply should not even try is logged as a *placeholder*, `EVAL_RO "" count key...`,
// which every release accepts and other nodes skip. Its keys are those that the client caches.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/work_watch.h"

namespace metastore::replica {

inline constexpr std::string_view kPlaceholderCommand = "eval_ro";
inline constexpr size_t kPlaceholderKeysAt = 3;

// Apply defers a read with kLargeReply at this size of its reply, and every read once those of the
// batch have taken the second size.
inline constexpr size_t kMaxLoggedReplyBytes = 64 << 10;
inline constexpr size_t kMaxLoggedRepliesBytes = 2 << 20;

// Whether the Views of deferred reads hold so much memory that further large reads should wait for
// their connection's writes instead. At four times as much, apply refuses to defer. Any thread.
bool DeferredReadsHoldMuch();

// Limits slow reads to half of apply's time, however many batches they come in.
class ReadTimeShare {
 public:
  bool HasRoom(int64_t now_ns) const { return repaid_ns_ - now_ns < kMaxDebtNs; }
  void Ran(int64_t began_ns, int64_t ended_ns) {
    if (ended_ns - began_ns < kSlowNs) return;
    repaid_ns_ = std::max(repaid_ns_, began_ns) + 2 * (ended_ns - began_ns);
    repaid_ns_ = std::min(repaid_ns_, ended_ns + 10 * kMaxDebtNs);  // it may have been suspended
  }

 private:
  static constexpr int64_t kSlowNs = 50'000;
  static constexpr int64_t kMaxDebtNs = 10'000'000;

  int64_t repaid_ns_ = 0;
};

// Ends a read with unwind::ReplyLeft when it has worked for more than a moment.
class BriefRead final : public WorkWatch {
 public:
  // The keys that arguments name weigh little.
  void Begin(size_t arguments) {
    Restart();
    tally().named_reads = arguments;
    polls_ = 0;
  }

 private:
  void OnPoll() override;
  void OnKeep() override {}

  int polls_ = 0;
};

}  // namespace metastore::replica
