// Carries one link's steps into the log, in order and exactly once. It blocks when its window is
// full, which stops the link from reading and so applies backpressure to the source. Link thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "machine/follow/records.h"
#include "machine/follow/steps.h"
#include "migration/follow/log_access.h"

namespace metastore::follow {

// A batch ends with the step that reaches this size.
inline constexpr size_t kFeedBatchBytes = 64 << 10;
inline constexpr size_t kFeedWindowBytes = 1 << 20;  // with nearby members

// Every failure is kUnavailable and final: the link was cancelled or fenced, or a step failed.
class Feed {
 public:
  // `cancelled` is polled during every wait.
  Feed(LogAccess* log, size_t source, client::Cancelled cancelled);

  // Call it first. Fences all earlier links and returns where they stopped.
  Result<Progress> Attach(uint64_t generation);

  Status Add(const Step& step);
  // Submits what was added, then waits for the oldest batch.
  Status Advance();
  // Waits until every step is applied.
  Status Drain();

  bool idle() const { return open_.request.empty() && in_flight_.empty(); }
  // The replication offset that a majority has stored.
  uint64_t committed_offset() const { return committed_offset_; }

 private:
  struct Batch {
    std::string request;
    uint64_t end_step = 0;
    uint64_t end_offset = 0;
    LogAccess::Pending pending;
  };

  Status Submit();
  Status AwaitOldest();

  LogAccess* const log_;
  const size_t source_;
  const client::Cancelled cancelled_;
  uint64_t token_ = 0;
  Batch open_;
  std::deque<Batch> in_flight_;
  size_t in_flight_bytes_ = 0;
  uint64_t committed_offset_ = 0;
};

}  // namespace metastore::follow
