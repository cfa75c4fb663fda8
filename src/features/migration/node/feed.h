// Carries one link's steps into the log, in order and exactly once. It blocks when its window is
// full, which stops the link from reading and so applies backpressure to the source. Link thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "base/resend_window.h"
#include "features/migration/state/records.h"
#include "features/migration/state/steps.h"
#include "replica/log_access.h"

namespace metastore::migration {

// A batch ends with the step that reaches this size.
inline constexpr size_t kFeedBatchBytes = 64 << 10;
inline constexpr size_t kFeedWindowBytes = 1 << 20;  // with nearby members

// Every failure is kUnavailable and final: the link was cancelled or fenced, or a step failed.
class Feed final : private ResendWindow {
 public:
  // `cancelled` is polled during every wait.
  Feed(replica::LogAccess* log, size_t source, client::Cancelled cancelled);

  // Call it first. Fences all earlier links and returns where they stopped.
  Result<ImportProgress> Attach(uint64_t generation);

  Status Add(const Step& step);
  // Submits what was added, then waits for the oldest batch.
  Status Advance();
  // Waits until every step is applied.
  Status Drain();

  bool idle() const { return open_.bytes.empty() && messages() == 0; }
  // The replication offset up to which a majority has stored every write.
  uint64_t committed_offset() const { return committed_offset_; }
  bool has_stale_keys() const { return has_stale_keys_; }

 private:
  Status Submit();
  void Transmit(const Message& message) override { calls_.push_back(log_->Submit(message.bytes)); }
  Result<uint64_t> Receive(const Message& oldest) override;
  Status Recover(const Status& failure, bool has_advanced, bool was_stalled) override;

  replica::LogAccess* const log_;
  const size_t source_;
  const client::Cancelled cancelled_;
  uint64_t token_ = 0;
  Message open_;
  uint64_t open_offset_ = 0;
  std::deque<uint64_t> end_offsets_;  // of the messages in the window
  std::deque<replica::LogAccess::Pending> calls_;
  uint64_t committed_offset_ = 0;
  bool has_stale_keys_ = false;
};

}  // namespace metastore::migration
