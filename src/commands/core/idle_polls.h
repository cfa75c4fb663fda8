// IdlePolls: a poll of a consumer group that finds nothing still writes the time at which the
// consumer was seen. This tells such writes from others, so that most polls can stay out of the log
// (machine/trial_txn.h). It is attached to the Txn, and no replicated state depends on it.
#pragma once

#include <cstdint>

namespace metastore::commands {

// A trial leaves a consumer's time as it is while that is younger than this.
inline constexpr int64_t kSeenTimeSlackMs = 1000;

class IdlePolls {
 public:
  // Such a write has changed the Txn's digest like this.
  void Add(uint64_t digest_before, uint64_t digest_after) {
    if (digest_after_ != digest_before) digest_before_ = digest_before;
    digest_after_ = digest_after;
  }
  // Whether they are all the writes between these digests. Call it once for each command.
  bool TakeAreAll(uint64_t digest_before, uint64_t digest_after) {
    if (digest_after_ != digest_after) return false;
    digest_after_ = 0;
    return digest_before_ == digest_before;
  }

  // The trial has failed only because the time must be written again.
  bool is_due = false;

 private:
  uint64_t digest_before_ = 0;
  uint64_t digest_after_ = 0;
};

}  // namespace metastore::commands
